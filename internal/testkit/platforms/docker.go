package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"time"
)

// Parts that the install script downloads.
const (
	dockerPart  = "docker" // Debian's engine and client
	clientPart  = "docker-cli-29.5"
	composePart = "docker-compose-5.5"
	golangPart  = "golang"
)

// client is the directory of a docker program. Neither client has buildx.
type client string

const (
	debianClient client = cacheDir + "/" + dockerPart + "/bin"
	newClient    client = cacheDir + "/" + clientPart + "/bin"
)

// shell returns the command that runs script with c as its docker program.
func (c client) shell(script string) []string {
	return []string{"env", "PATH=" + string(c) + ":" + os.Getenv("PATH"), "sh", "-ec", script}
}

// startDocker starts Debian's engine with one image, "app", which has BusyBox and the job "report",
// but no lockrun, time zone database or CA certificates.
func startDocker() {
	if !hasCgroupV1() {
		fail("the sandbox's dockerd needs cgroup v1; boot with systemd.unified_cgroup_hierarchy=0, or select other platforms with -on")
	}

	check(os.Chmod(write(scratchDir+"/bin/runc", runcWithGo), 0o755))
	check(os.Setenv("PATH", fmt.Sprintf("%s/bin:%s:%s/%s/bin:%s", scratchDir, debianClient, cacheDir, composePart, os.Getenv("PATH"))))

	// Containers reach nodeAddress through the bridge, so they need no firewall rules.
	startDaemon("dockerd", "--data-root", scratchDir+"/docker", "--iptables=false", "--ip-masq=false", "--userland-proxy=false", "--oom-score-adjust=0")
	await("dockerd is ready", func() bool { return try("docker", "info").code == 0 })

	try("install", programsDir+"/lockrun", "/usr/local/bin").must()
	try("sh", "-ec", importApp).must()
}

const importApp = `mkdir -p /run/app/bin; cd /run/app
cp /bin/busybox bin
for name in sh sleep; do ln -s busybox bin/$name; done
cp ` + programsDir + `/platforms bin/report
for library in $(ldd bin/report | grep -o '/[^ ]*'); do cp --parents -L $library .; done
tar -c . | docker import - app`

// runcWithGo wraps runc, and mounts the host's Go toolchain and caches into the containers of the
// golang image. docker build has no option for that, and a build without the caches would need the
// network and compile every dependency.
const runcWithGo = `#!/bin/sh
for word; do
	if test "$previous" = --bundle && grep -q '"GOROOT=/usr/local/go"' "$word/config.json"; then
		for pair in root:/usr/local/go modules:/modules cache:/cache; do
			mount='{"type":"bind","options":["bind"],"source":"` + goDir + `/'${pair%:*}'","destination":"'${pair#*:}'"}'
			sed -i 's|"mounts":\[|&'"$mount"',|' "$word/config.json"
		done
	fi
	previous=$word
done
exec /usr/sbin/runc "$@"
`

// importGolang imports Debian with a C compiler under the name of the Dockerfile's base image.
func importGolang() {
	name := regexp.MustCompile(`(?m)^FROM (\S+) AS build`).FindStringSubmatch(read(repoDir + "/packaging/Dockerfile"))[1]
	const env = "ENV PATH=/usr/local/go/bin:/usr/sbin:/usr/bin GOROOT=/usr/local/go GOMODCACHE=/modules GOCACHE=/cache GOPROXY=off GOTOOLCHAIN=local"

	try("sh", "-c", `tar -C "$0" -c . | docker import -c "$1" - "$2"`, cacheDir+"/"+golangPart, env, name).must()
}

// background is a command that runs concurrently with its case.
type background struct {
	cmd *exec.Cmd
	log string
}

// startOn starts a simple shell command under the host name ID-host.
func (t *trial) startOn(host string, c client, line string) *background {
	name := t.id + "-" + host
	b := &background{log: filepath.Join(scratchDir, name+".out")}
	t.logs = append(t.logs, func() string { return name + ":\n" + read(b.log) })

	log, err := os.Create(b.log)
	check(err)
	defer log.Close()

	b.cmd = exec.Command("unshare", append([]string{"--uts"}, c.shell("hostname "+name+"; exec "+line)...)...)
	b.cmd.Stdout, b.cmd.Stderr = log, log
	check(b.cmd.Start())

	return b
}

func (b *background) signal(s os.Signal) { check(b.cmd.Process.Signal(s)) }

// wait returns the command's result. It kills the command after waitLimit.
func (b *background) wait() result {
	defer time.AfterFunc(waitLimit, func() { _ = b.cmd.Process.Kill() }).Stop()
	_ = b.cmd.Wait() // the result has the exit code

	return result{argv: b.cmd.Args, code: b.cmd.ProcessState.ExitCode(), output: read(b.log)}
}

// documented returns the first match of pattern's group in a page of the repository.
func documented(page, pattern string) string {
	found := regexp.MustCompile(pattern).FindStringSubmatch(read(repoDir + "/" + page))
	if found == nil {
		fail("%s does not match %s", page, pattern)
	}
	return found[1]
}

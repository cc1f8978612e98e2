package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/lockrun/lockrun/internal/testkit/compat/releases"
)

// previousRelease is the name of the previous release's binary in programsDir.
const previousRelease = "lockrun-previous"

// Directories that the enter script adds to the sandbox's Debian root.
const (
	cacheDir    = "/run/platforms/cache"    // read-only
	repoDir     = "/run/platforms/repo"     // read-only
	programsDir = "/run/platforms/programs" // read-only: lockrun, lockrun-arm64 and platforms
	goDir       = "/run/platforms/go"       // the host's Go: root and modules (read-only), and cache
	scratchDir  = "/run/platforms/scratch"
	cgroupDir   = "/run/platforms/cgroup" // the sandbox's own cgroup (v2)

	// nodeAddress is on the sandbox's loopback interface, but unlike 127.0.0.1, it is reachable
	// from pods. It is also the address of the Service "kubernetes", so that the cluster needs no
	// kube-proxy.
	nodeAddress = "10.96.0.1"
)

// sandbox runs each platform in private Linux namespaces.
type sandbox struct {
	cache, repo string
	dir         string // temporary directory for the programs and a mount point
}

// prepareSandbox downloads and builds what the platforms need.
func prepareSandbox(ctx context.Context, cache string, chosen []platform) (box sandbox, err error) {
	if _, err := os.Stat("internal/testkit/platforms/enter"); err != nil {
		return box, errors.New("run this command from the repository root")
	}
	if os.Getuid() != 0 || runtime.GOOS+"/"+runtime.GOARCH != "linux/amd64" {
		return box, errors.New("root on linux/amd64 is required, to create namespaces and cgroups")
	}

	if len(chosen) == 0 {
		return box, nil
	}

	if box.repo, err = os.Getwd(); err != nil {
		return box, err
	}
	if box.cache, err = filepath.Abs(cache); err != nil {
		return box, err
	}
	if box.dir, err = os.MkdirTemp("", "lockrun-platforms-"); err != nil {
		return box, err
	}

	commands := box.preparations(chosen)
	if slices.ContainsFunc(chosen, func(p platform) bool { return p.withRelease }) {
		if err := releases.Latest().Build(); err != nil {
			return box, err
		}

		built, err := releases.Latest().Built()
		if err != nil {
			return box, err
		}
		commands = append(commands, []string{"install", built.Program, filepath.Join(box.dir, "programs", previousRelease)})
	}

	for _, argv := range commands {
		if err := attachedCommand(ctx, argv...).Run(); err != nil {
			return box, fmt.Errorf("%s: %w", strings.Join(argv, " "), err)
		}
	}
	return box, nil
}

func (s sandbox) preparations(chosen []platform) (commands [][]string) {
	parts := []string{"debootstrap", "bookworm"}
	for _, p := range chosen {
		parts = append(parts, p.parts...)
	}
	for _, part := range parts {
		commands = append(commands, []string{"internal/testkit/platforms/install", s.cache, part})
	}

	programs := filepath.Join(s.dir, "programs")
	commands = append(commands,
		[]string{"install", "-D", fmt.Sprintf("/proc/%d/exe", os.Getpid()), programs + "/platforms"},
		[]string{"make", "-s", "build", "OUT=" + programs + "/lockrun"})
	if slices.Contains(parts, golangPart) { // the image build lists the licences of every platform's modules
		commands = append(commands, []string{"go", "mod", "download"})
	}
	if slices.Contains(parts, "arm64") {
		commands = append(commands, []string{"make", "-s", "static-pure", "GOARCH=arm64", "OUT=" + programs + "/lockrun-arm64"})
	}
	return commands
}

// attachedCommand returns a command that writes to this process's stdout and stderr.
func attachedCommand(ctx context.Context, argv ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr

	return cmd
}

func (s sandbox) remove() {
	if s.dir != "" {
		_ = os.RemoveAll(s.dir) // a leftover temporary directory is harmless
	}
}

// run runs the cases of one platform in new namespaces. All their processes and mounts disappear
// when their PID 1 exits.
func (s sandbox) run(ctx context.Context, p platform, cases string) error {
	name := p.name
	groups, err := makeCgroups(fmt.Sprintf("lockrun-%s-%d", name, os.Getpid()))
	defer removeCgroups(groups)
	if err != nil {
		return fmt.Errorf("%s: cannot create cgroups: %w", name, err)
	}

	const joinGroups = `for group in $CGROUPS; do echo 0 >"$group/cgroup.procs"; done; exec "$@"`
	cmd := attachedCommand(ctx, "sh", "-ec", joinGroups, "sh",
		"unshare", "--net", "--mount", "--pid", "--uts", "--ipc", "--cgroup", "--kill-child",
		"internal/testkit/platforms/enter", s.dir, s.cache, s.repo, programsDir+"/platforms", "-inside", name, "-run", cases)
	cmd.Env = append(os.Environ(), "CGROUPS="+strings.Join(groups, " "), fmt.Sprint("WITH_GO=", slices.Contains(p.parts, golangPart)))

	if err := cmd.Run(); err != nil {
		return fmt.Errorf("%s failed: %w", name, err)
	}
	return nil
}

// makeCgroups makes a child of each cgroup that this process is in, so that the caller's limits
// still apply.
func makeCgroups(name string) (groups []string, err error) {
	own, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		return nil, err
	}

	for line := range strings.FieldsSeq(string(own)) {
		fields := strings.SplitN(line, ":", 3)
		hierarchy := strings.TrimPrefix(fields[1], "name=")
		if hierarchy == "" && hasCgroupV1() {
			hierarchy = "unified"
		}

		parent := filepath.Join("/sys/fs/cgroup", hierarchy, fields[2])
		if _, err := os.Stat(parent); err != nil {
			continue // not mounted
		}

		group := filepath.Join(parent, name)
		if err := os.Mkdir(group, 0o755); err != nil {
			return groups, err
		}
		groups = append(groups, group)

		if hierarchy == "cpuset" { // a new cpuset has no CPUs or memory nodes
			err = errors.Join(inherit(group, "cpuset.cpus"), inherit(group, "cpuset.mems"))
		}
		if err != nil {
			return groups, err
		}
	}
	return groups, nil
}

func hasCgroupV1() bool {
	_, err := os.Stat("/sys/fs/cgroup/memory/memory.limit_in_bytes")
	return err == nil
}

func inherit(group, setting string) error {
	value, err := os.ReadFile(filepath.Join(group, "..", setting))
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(group, setting), value, 0)
}

// removeCgroups removes groups and their descendants. It retries for up to a minute, because the
// kernel may still be killing their processes.
func removeCgroups(groups []string) {
	deadline := time.Now().Add(time.Minute)

	for _, group := range groups {
		err := removeCgroup(group)
		for err != nil && time.Now().Before(deadline) {
			time.Sleep(200 * time.Millisecond)
			err = removeCgroup(group)
		}
		if err != nil {
			fmt.Fprintf(os.Stderr, "platforms: cannot remove %s: %v\n", group, err)
		}
	}
}

func removeCgroup(group string) error {
	entries, err := os.ReadDir(group)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}

	for _, entry := range entries {
		if entry.IsDir() {
			_ = removeCgroup(filepath.Join(group, entry.Name())) // if this fails, so does the Rmdir below
		}
	}
	return syscall.Rmdir(group)
}

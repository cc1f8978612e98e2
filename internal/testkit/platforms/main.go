// Command platforms runs the unmodified examples on their target platforms.
//
//	make platforms                                              # all platforms
//	make platforms PLATFORMSFLAGS='-on kubernetes -run killed'  # some cases of one platform
//	make platforms PLATFORMSFLAGS=-list                         # list the cases
//
// It needs root on Debian for amd64. It downloads the platforms into a cache, and installs only
// HAProxy and nftables on the host. Each platform runs in a sandbox with private namespaces, a
// temporary root file system and an isolated network. See README.md for details.
//
// The exit code is 0 if all cases pass, 1 if any case fails, and 2 if the cases could not be run.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
)

// platform is an environment that starts jobs, such as Kubernetes or cron, with its test cases.
type platform struct {
	name  string
	parts []string // what the install script must download, besides the sandbox's root
	start func()   // called inside the sandbox, before the first case
	cases []testCase

	withRelease bool // the cases need the previous release

	summary func() string // printed after the last case; may be nil
}

type testCase struct {
	name string
	run  func(*trial)
}

var platforms = []platform{
	{name: "kubernetes", parts: []string{kubernetesPart}, start: startCluster, cases: kubernetesCases},
	{name: "systemd-252", start: hostsFrom("bookworm"), cases: systemdCases},
	{name: "systemd-257", parts: []string{"trixie"}, start: hostsFrom("trixie"), cases: systemdCases},
	{name: "cron", start: hostsFrom("bookworm"), cases: append(cronCases(debianCron), crontabCases(debianCron, "crontab -n")...)},
	{name: "cronie", parts: []string{"trixie"}, start: hostsFrom("trixie"), cases: append(cronCases(cronie), crontabCases(cronie, "crontab -T")...)},
	{name: "busybox", start: hostsFrom("bookworm"), cases: busyBoxCases},
	{name: "supercronic", parts: []string{supercronicPart}, start: hostsFrom("bookworm"), cases: cronCases(supercronic)},
	{name: "events", start: hostsFrom("bookworm"), cases: eventCases(), summary: eventTable},
	{name: "schedules", withRelease: true, start: hostsFrom("bookworm"), cases: scheduleCases},
	{name: "exim", parts: []string{eximPart}, start: hostsFrom(eximPart), cases: eximCases},
	{name: "docker", parts: []string{dockerPart, clientPart, composePart, golangPart}, start: startDocker, cases: dockerCases},
	{name: "gitea", parts: []string{giteaPart, giteaRunnerPart}, start: startGitea, cases: giteaCases},
	{name: "nginx", parts: []string{nginxPart}, start: func() {}, cases: nginxCases},
	{name: "gvisor", parts: []string{"trixie"}, start: hostsFrom("trixie"), cases: gvisorCases},
	{name: "arm64", parts: []string{"arm64"}, start: func() {}, cases: arm64Cases},
}

type options struct {
	on, run, cache, inside string
	list                   bool
}

func main() {
	if slices.Contains(jobNames, filepath.Base(os.Args[0])) {
		os.Exit(jobMain())
	}

	var o options
	userCache, _ := os.UserCacheDir() // on error, the user must pass -cache
	flag.StringVar(&o.on, "on", "", "comma-separated platforms to test (default all)")
	flag.StringVar(&o.run, "run", "", "run only the cases whose names match this regular expression")
	flag.StringVar(&o.cache, "cache", filepath.Join(userCache, "lockrun-platforms"), "directory for downloads")
	flag.BoolVar(&o.list, "list", false, "list the platforms and their cases")
	flag.StringVar(&o.inside, "inside", "", "internal: run this platform's cases inside the sandbox")
	flag.Parse()

	passed, err := o.execute()
	switch {
	case err != nil:
		fmt.Fprintln(os.Stderr, "platforms:", err)
		os.Exit(2)
	case !passed:
		os.Exit(1)
	}
}

func (o options) execute() (passed bool, err error) {
	chosen, err := o.choose()
	if err != nil {
		return false, err
	}

	var ofStores string
	if o.selects(storesName) {
		if ofStores, err = storeCases(o.run); err != nil {
			return false, err
		}
	}

	switch {
	case len(chosen) == 0 && ofStores == "":
		return false, errors.New("no case matches; see -list")
	case o.list:
		for _, p := range chosen {
			for _, c := range p.cases {
				fmt.Printf("%-12s %s\n", p.name, c.name)
			}
		}
		fmt.Print(ofStores)
		return true, nil
	case o.inside != "":
		return runCases(chosen[0])
	}
	return o.runAll(chosen, ofStores != "")
}

func (o options) named() []string {
	return strings.FieldsFunc(cmp.Or(o.inside, o.on), func(r rune) bool { return r == ',' })
}

// selects reports whether the flags select platform.
func (o options) selects(platform string) bool {
	return len(o.named()) == 0 || slices.Contains(o.named(), platform)
}

// choose returns the selected platforms, each with only the cases that match -run.
func (o options) choose() (chosen []platform, err error) {
	wanted, err := regexp.Compile(o.run)
	if err != nil {
		return nil, fmt.Errorf("-run: %w", err)
	}

	for _, name := range o.named() {
		if name != storesName && !slices.ContainsFunc(platforms, func(p platform) bool { return p.name == name }) {
			return nil, fmt.Errorf("unknown platform %q; see -list", name)
		}
	}

	for _, p := range platforms {
		p.cases = slices.DeleteFunc(slices.Clone(p.cases), func(c testCase) bool { return !wanted.MatchString(c.name) })
		if o.selects(p.name) && len(p.cases) > 0 {
			chosen = append(chosen, p)
		}
	}

	return chosen, nil
}

// runAll runs the platforms concurrently, because their cases mostly wait for a tick or for a lease
// to expire. The stores platform runs afterwards, because its servers need the CPU.
func (o options) runAll(chosen []platform, withStores bool) (passed bool, err error) {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	began := time.Now()

	box, err := prepareSandbox(ctx, o.cache, chosen)
	defer box.remove()
	if err != nil {
		return false, err
	}

	failures := make([]error, len(chosen))
	var running sync.WaitGroup
	for i, p := range chosen {
		running.Go(func() { failures[i] = box.run(ctx, p, o.run) })
	}
	running.Wait()

	if withStores {
		failures = append(failures, runStores(ctx, o.run))
	}

	failure := errors.Join(failures...)
	if failure != nil {
		fmt.Println(failure)
		return false, nil
	}

	fmt.Printf("all cases passed in %s\n", time.Since(began).Round(time.Second))
	return true, nil
}

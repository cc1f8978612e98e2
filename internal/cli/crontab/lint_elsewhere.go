package crontab

import (
	"path"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/internal/proc/shellscript"
)

const containerClients = "docker podman docker-compose podman-compose nerdctl kubectl oc lxc incus"

// containerArgs returns the words after a container client's "run" or "exec", or nil.
func containerArgs(c shellscript.Command) []string {
	client := slices.IndexFunc(c.Words, func(word string) bool { return among(containerClients, path.Base(word)) })
	subcommand := slices.IndexFunc(c.Words[client+1:], func(word string) bool { return among("run exec", word) })
	if client < 0 || subcommand < 0 || !isWork(c) {
		return nil
	}
	return c.Words[client+subcommand+2:]
}

// worksElsewhere reports whether the job's work runs outside lockrun's process tree, where it
// survives an interruption, and whether another host may then start the job again.
func (p *plan) worksElsewhere() bool {
	return p.settings.Attempts != 1 && slices.ContainsFunc(p.script.Commands, func(c shellscript.Command) bool {
		isRemote := (among("ssh autossh", c.Name()) && !c.Substituted) || (c.Name() == "sshpass" && slices.Contains(c.Args(), "ssh"))
		return (isRemote || containerArgs(c) != nil) && !lockrunCall().MatchString(strings.Join(c.Args(), " "))
	})
}

// containerSwitches are the long options of "run" and "exec" that take no value.
const containerSwitches = `--rm --init --interactive --tty --no-TTY --no-tty --privileged --read-only --publish-all --quiet --replace
	--no-deps --build --service-ports --use-aliases --remove-orphans --quiet-pull --no-healthcheck --oom-kill-disable --sig-proxy`

var (
	lockrunCall  = pattern(`(^|[\s/;&])lockrun\s+(run\s+)?-`)
	detachOption = pattern(`^(--detach(=true)?$|-[itTPq]*d)`)
	valueOption  = pattern(`^(--[\w-]+|-[itTPq]*[^-itTPq])$`)
)

// detachesContainer reports whether c passes -d to a container client's "run" or "exec". The
// options after the name of the image or container belong to the container's command.
func detachesContainer(c shellscript.Command) bool {
	args := containerArgs(c)

	for i := 0; i < len(args) && strings.HasPrefix(args[i], "-"); i++ {
		if detachOption().MatchString(args[i]) {
			return true
		}
		if valueOption().MatchString(args[i]) && !among(containerSwitches, args[i]) {
			i++
		}
	}
	return false
}

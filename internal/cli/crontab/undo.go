package crontab

import (
	"cmp"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"

	"github.com/lockrun/lockrun/internal/config"
)

// Undo returns the crontab without its lockrun calls, or "" if a finding is an [Error].
func Undo(text string, o Options) (string, []Finding) {
	c := &converter{Options: o, lenient: true}
	lines, jobs := c.parse(text)
	had := map[*job]config.Flags{} // the options of each removed call

	for i, j := range jobs {
		if inner, flags := c.unwrap(j); inner != nil {
			jobs[i], had[inner] = inner, flags
			lines[j.line-1] = j.head + inner.command + inner.input + j.tail
			c.checkJobVariables(j, inner.command+inner.input)
		} else if j.shell.wrapped() {
			if command := c.cutCalls(j); command != j.command {
				lines[j.line-1], had[j] = j.head+command+j.input+j.tail, j.shell.calls[0].Flags
				c.checkJobVariables(j, command+j.input)
			}
		}
	}

	// Users change options by undoing and converting again, so warn if that could repeat a run.
	const remedy = "; if you are not uninstalling lockrun, use --adopt instead of --undo"
	for j, key := range keysOf(jobs) {
		switch old := had[j].Last("key"); {
		case old != "" && !strings.HasSuffix(old, key):
			c.warn(j.line, `converting this job again would change its key, and drop options such as --attempts unless a "# lockrun:" comment sets them`+remedy)
		case had[j]["attempts"] != nil && j.requested["attempts"] == nil:
			c.warn(j.line, `converting this job again would drop its --attempts, and any other option that no "# lockrun:" comment sets`+remedy)
		}
	}
	return c.result(lines)
}

// jobVariable matches a variable that lockrun sets for its job.
var jobVariable = pattern(`\bLOCKRUN_(KEY|TOKEN|OWNER|SLOT|RUN_ID|ATTEMPT|HELD|STORE)\b`)

// checkJobVariables warns if command, which is j's without lockrun, reads a variable that nothing
// sets any more. It searches the text, because the variable may be quoted for a nested shell.
func (c *converter) checkJobVariables(j *job, command string) {
	for _, name := range jobVariable().FindAllString(command, -1) {
		_, value, isAssigned := strings.Cut(command, name+"=")
		passesOn := strings.HasPrefix(strings.TrimLeft(value, `"'\${`), name)

		if j.vars.get(name) == "" && (!isAssigned || passesOn) {
			c.warn(j.line, "the command reads "+name+", which only lockrun sets, so the variable is empty without lockrun; edit the command before cron runs it")
			return
		}
	}
}

// cutCalls returns a hand-written command without its lockrun calls. If it cannot remove all of
// them, it adds a finding and returns the command unchanged.
func (c *converter) cutCalls(j *job) string {
	command := j.command
	for range j.shell.calls {
		command = c.cutCall(command, j.vars)
	}

	if readShell(unescape(command), j.vars, c.Program, c.Commands).wrapped() {
		c.report(Problem, j.line, "lockrun was not removed from this line, because the line is not a simple lockrun invocation; edit it by hand")
		return j.command
	}
	return command
}

// cutCall removes the first lockrun call that runs a job. A call with -c is replaced by a shell.
func (c *converter) cutCall(command string, vars *variables) string {
	file := parseInPlace(command)
	if file == nil {
		return command
	}

	result := command
	syntax.Walk(file, func(node syntax.Node) bool {
		if call, ok := node.(*syntax.CallExpr); ok && result == command {
			result = c.withoutLockrun(command, call.Args, vars)
		}
		return result == command
	})
	return result
}

// callOfLockrun returns args from the word "lockrun" onwards, and the parsed call. It returns nil
// if args has no lockrun call that runs a job.
func (c *converter) callOfLockrun(args []*syntax.Word, vars *variables) ([]*syntax.Word, config.Call) {
	start := slices.IndexFunc(args, func(arg *syntax.Word) bool {
		words := wordsOf([]*syntax.Word{arg}, vars)
		return len(words) > 0 && isLockrun(words[0], c.Program)
	})
	if start < 0 {
		return nil, config.Call{}
	}

	call, err := inspect(c.Commands, wordsOf(args[start:], vars)[1:])
	if err != nil || call.Subcommand != "run" {
		return nil, config.Call{}
	}
	return args[start:], call
}

func (c *converter) withoutLockrun(command string, args []*syntax.Word, vars *variables) string {
	args, call := c.callOfLockrun(args, vars)
	if args == nil {
		return command
	}

	before := command[:args[0].Pos().Offset()]
	after := command[args[len(args)-1].End().Offset():]
	source := func(first, last *syntax.Word) string { return command[first.Pos().Offset():last.End().Offset()] }

	for i := 1; i < len(args); i++ {
		switch {
		case len(call.Command) > 0 && slices.Equal(wordsOf(args[i:], vars), call.Command):
			return before + source(args[i], args[len(args)-1]) + after
		case len(call.Command) == 0 && among("-c --command", args[i-1].Lit()):
			return before + escape(cmp.Or(vars.get("SHELL"), "/bin/sh")) + " -c " + source(args[i], args[i]) + after
		}
	}
	return command
}

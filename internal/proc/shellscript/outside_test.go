package shellscript

import (
	"path"
	"strings"
	"testing"
)

func useOf(line string) (OutputUse, bool) {
	variables := map[string]string{"LOG": "/var/log/job", "OUT": "hunter2.csv", "SEND": "curl -u hunter2", "LOCK": "/opt/lockrun -k k"}
	return UseOfOutput(line, func(name string) string { return variables[name] }, func(word string) bool { return path.Base(word) == "lockrun" })
}

func TestUseOfOutputNamesTheFileOrProgram(t *testing.T) {
	piped := func(use OutputUse) OutputUse {
		use.Piped = true
		return use
	}
	file, program := func(name string) OutputUse { return OutputUse{File: name} }, func(name string) OutputUse { return piped(OutputUse{Program: name}) }

	for line, want := range map[string]OutputUse{
		"lockrun -- a >f":                         file("f"),
		"lockrun -- a 1>|f 2>>a.log":              file("f"),
		"lockrun -c 'a 2>&1' >f || alert":         file("f"),
		"cd /srv && A=1 nice -n 5 lockrun a >f":   file("f"),
		"cd /opt/lockrun; ./lockrun a >f; cd log": file("f"),
		"$LOCK -- a >$OUT":                        file("$OUT"),
		"LOG=hunter2; lockrun a >$LOG":            file("$LOG"),
		"lockrun a >f-$(date -d hunter2).sql":     file("f-$....sql"),
		"lockrun a >/backup/$(date +%F)":          file("/backup/$..."),
		"(cd /srv; lockrun a) >f":                 file("f"),
		"echo a | lockrun a >f":                   file("f"),

		"lockrun a | gzip >f 2>&1":               piped(file("f")),
		"lockrun a | sort | uniq | gzip >f":      piped(file("f")),
		"lockrun a | tee -i a.log f >/dev/null":  piped(file("f")),
		"lockrun a | sudo tee data-a.csv | mail": piped(file("data-a.csv")),
		"{ lockrun a | gzip; } >f":               piped(file("f")),

		"lockrun a | gzip | /bin/aws s3 cp - s3://b":      program("aws"),
		"lockrun a | grep ERROR | mail ops":               program("mail"),
		"lockrun a | timeout -s KILL 1h ssh h cat":        program("timeout"),
		"lockrun a | python3 01_load.py hunter2":          program("python3"),
		"lockrun a | sh 10-up.sh postgres://u:hunter2@db": program("sh"),
		"lockrun a | (cd /srv && tar x)":                  program("tar"),
		"lockrun a | sh -c 'up -p hunter2'":               program("sh"),
		"lockrun a | perl -e hunter2":                     program("perl"),
		"lockrun a | TOKEN=hunter2 $SEND":                 program("$SEND"),
	} {
		if got, found := useOf(line); got != want || !found {
			t.Errorf("%s: got %+v, want %+v", line, got, want)
		}
	}
}

func TestUseOfOutputIgnoresHarmlessAndUnknownUses(t *testing.T) {
	for _, line := range []string{
		"", "lockrun a", "lockrun a >'f", "a >f", "lockrun a >f " + strings.Repeat("b", MaxLine),
		"lockrun a >>f", "lockrun a <f", "lockrun a 2>f", "lockrun a >&2", "lockrun a >/dev/null", "lockrun a >/proc/1/fd/1",
		"lockrun a >a.log", "lockrun a >a.err", "lockrun a >logs/a.txt", "lockrun a >a-$(date +%F).log", "cd /var/log && lockrun a >f",
		"lockrun a >$LOG", "OUT=a.log; lockrun a >$OUT", ". ./env; lockrun a >$UNEXPORTED", "cd /srv && lockrun a >$UNEXPORTED", "lockrun a >$UNEXPORTED/$NAME", "lockrun a | $UNEXPORTED",
		"lockrun a >f 2>&1", "lockrun a 2>&1 | mail -E ops", "lockrun a &>f", "lockrun a |& mail", "(lockrun a) 2>&1 | mail",
		"lockrun a | tee -a f", "lockrun a | tee --append f", "lockrun a | tee -ia f", "lockrun a | tee a.log /dev/stderr", "lockrun a | tee >(logger)",
		"lockrun a | nice gzip >>f", "lockrun a | logger -t $(hostname)", "lockrun a | ifne mail ops", "lockrun a | { grep x || test $? = 1; }",
		`lockrun a | while read l; do echo "$(date) $l"; done >>f`, "lockrun a >>f | mail",
		"lockrun a && b >f", "lockrun a; b | mail", "b >f; lockrun a", "b | lockrun a", "rows=$(lockrun a) >f", "mail <(lockrun a) >f",
		"lockrun a >f; lockrun b", "lockrun -c 'a | mail >f'",
	} {
		if got, found := useOf(line); found {
			t.Errorf("%s: got %+v", line, got)
		}
	}
}

func FuzzUseOfOutput(f *testing.F) {
	f.Add("cd a && $LOCK -- b | sudo -u c tee $OUT | $SEND >${OUT}d")
	f.Add("x=$(time -p lockrun a | { $OUT; }) # b\ncase a in b) lockrun <<E\nE\n;; esac")

	f.Fuzz(func(t *testing.T, line string) {
		if use, _ := useOf(line); strings.Contains(use.File+use.Program, "hunter2") && !strings.Contains(line, "hun") {
			t.Errorf("%q reveals a variable's value: %+v", line, use)
		}
	})
}

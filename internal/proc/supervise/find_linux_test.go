package supervise

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

func TestCannotBeExecuted(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	elf := testutil.Must(os.ReadFile("/bin/true"))
	elf[18] ^= 0x55 // corrupt e_machine, so that the binary is for another CPU
	fifo := filepath.Join(dir, "fifo")
	if err := unix.Mkfifo(fifo, 0o777); err != nil {
		t.Fatal(err)
	}
	file := testutil.WriteFile(t, filepath.Join(dir, "plain"), "x", 0o644)
	for name, c := range map[string]struct {
		path   string
		code   int
		early  bool // Find detects the error, before a lease is acquired
		phrase string
	}{
		"missing":       {filepath.Join(dir, "no"), 127, true, "no such file or directory; correct its path"},
		"under a file":  {file + "/x", 127, true, "not a directory"},
		"not in PATH":   {"no-such-command-anywhere", 127, true, "not found in PATH; use its full path"},
		"builtin":       {"ulimit", 127, true, "this is a shell keyword or builtin: use -c"},
		"dot":           {".", 127, true, "this is a shell keyword or builtin"},
		"variable":      {"MODE=full", 127, true, "-- env MODE=VALUE"},
		"path variable": {"PATH=/opt/bin", 127, true, "-- env PATH=VALUE"},
		"pipeline":      {"a | b", 127, true, "sh -c 'LINE'"},
		"one word":      {"/bin/echo hi >/tmp/x", 127, true, "if this is a shell line"},
		"empty":         {"", 127, true, "cannot execute"},
		"no x bit":      {file, 126, true, "permission denied; make it executable"},
		"directory":     {dir, 126, true, "is a directory; name a program in it"},
		"pipe":          {fifo, 126, true, "permission denied"},
		"interpreter":   {testutil.WriteFile(t, filepath.Join(dir, "s1"), "#!/no/such/thing -x\necho", 0o755), 127, true, "/no/such/thing: no such file or directory; install that"},
		"deep":          {testutil.WriteFile(t, filepath.Join(dir, "s2"), "#! "+testutil.WriteFile(t, filepath.Join(dir, "s3"), "#!/no/such", 0o755)+"\n", 0o755), 127, false, "interpreter"},
		"wrong CPU":     {testutil.WriteFile(t, filepath.Join(dir, "elf"), string(elf), 0o755), 126, false, "exec format error"},
		"no shebang":    {testutil.WriteFile(t, filepath.Join(dir, "s4"), "echo hello\n", 0o755), 126, false, "#!/bin/sh"},
		"empty file":    {testutil.WriteFile(t, filepath.Join(dir, "s5"), "", 0o755), 126, false, "exec format error"},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := Find(c.path, os.Environ())
			var se *StartError
			if early := errors.As(err, &se); early != c.early {
				t.Errorf("Find: %v", err)
			}
			rep := begin(t, plan{Argv: []string{c.path}}).report()
			if rep.Code != c.code || !strings.Contains(rep.Error, c.phrase) || strings.Contains(rep.Error, "\n") {
				t.Errorf("code %d, %q", rep.Code, rep.Error)
			}
		})
	}
}

func TestImpossibleArguments(t *testing.T) {
	if delegated(t, "exec") {
		return
	}
	s := Listen()
	for arg, want := range map[string]error{strings.Repeat("x", 4<<20): unix.E2BIG, "a\x00b": unix.EINVAL} {
		_, err := new(Starter).Start(Job{Path: "/bin/true", Argv: []string{"true", arg}}, s, nil)
		var se *StartError
		if !errors.As(err, &se) || se.Code != 126 || !errors.Is(err, want) {
			t.Errorf("Start returned %v", err)
		}
	}
}

func TestFindSearchesAsExecvpDoes(t *testing.T) {
	a, b, c := t.TempDir(), t.TempDir(), t.TempDir()
	testutil.WriteFile(t, filepath.Join(a, "tool"), "#!/bin/sh\n", 0o644) // not executable, so the search continues
	want := testutil.WriteFile(t, filepath.Join(b, "tool"), "#!/bin/sh\n", 0o755)
	testutil.WriteFile(t, filepath.Join(c, "here"), "#!/bin/sh\n", 0o755)
	t.Chdir(c)
	for _, x := range []struct{ cmd, path, want string }{
		{"tool", a + ":" + b, want},
		{"here", a + "::" + b, "./here"},
		{"here", a + ":.", "./here"},
		{"./here", "", "./here"},
		{"sh", "UNSET", "/bin/sh"},
	} {
		env := []string{"PATH=/first/one/loses", "PATH=" + x.path}
		if x.path == "UNSET" {
			env = nil
		}
		if got, err := Find(x.cmd, env); got != x.want || err != nil {
			t.Errorf("%s in %q: %q, %v", x.cmd, x.path, got, err)
		}
	}
	var se *StartError
	if _, err := Find("tool", []string{"PATH=" + a}); !errors.As(err, &se) || se.Code != 126 {
		t.Errorf("only match is not executable: got %v, want code 126", err)
	}
	if _, err := Find("here", []string{"PATH=" + a}); !errors.As(err, &se) || se.Code != 127 {
		t.Errorf("no match in PATH: got %v, want code 127", err)
	}
}

package help

import (
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

var manual = Manual{Version: "1.0", ExitCodes: []config.ExitCode{{Name: "skipped", Code: 75, Help: "somebody else has it"}, {Name: "done", Code: 76, Help: "it was done"}}}

func TestManPageListsEveryOptionCommandAndCode(t *testing.T) {
	page := strings.ReplaceAll(manual.Page(), `\-`, "-")
	for _, o := range everyFlag() {
		if !strings.Contains(page, "--"+o.Name) {
			t.Errorf("the page lacks --%s", o.Name)
		}
	}
	for _, c := range manual.Commands[1:] {
		if !strings.Contains(page, ".SS lockrun "+c.Name) {
			t.Errorf("the page lacks lockrun %s", c.Name)
		}
	}
	for _, e := range manual.ExitCodes {
		if !strings.Contains(page, "("+e.Name+")") {
			t.Errorf("the page lacks the exit code %s", e.Name)
		}
	}
}

func TestManPageFormatsWithoutWarnings(t *testing.T) {
	testserver.Need(t, "groff")
	cmd := exec.Command("groff", "-man", "-ww", "-Tutf8", "-P-c", "-P-b", "-P-u")
	cmd.Stdin = strings.NewReader(manual.Page())
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil || stderr.Len() > 0 {
		t.Fatalf("groff: %v: %s", err, stderr.String())
	}
	for _, want := range []string{"--key", "skipped", "lockrun status"} {
		if !strings.Contains(string(out), want) {
			t.Errorf("the formatted page lacks %q", want)
		}
	}
}

func TestRoffEscapesRequests(t *testing.T) {
	if got, want := roff(".so a\\b\n'x"), "\\&.so a\\eb\n.sp\n\\&'x"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestEachCommandIsInExactlyOneGroup(t *testing.T) {
	var grouped []string
	for _, group := range commandGroups {
		grouped = append(grouped, group.commands...)
	}
	all := strings.Fields(commandNames(manual.Commands))

	slices.Sort(grouped)
	slices.Sort(all)
	if !slices.Equal(grouped, all) {
		t.Errorf("commandGroups lists\n%q, want\n%q", grouped, all)
	}
}

func TestHelpFitsEightyColumns(t *testing.T) {
	for _, cmd := range manual.Commands {
		for line := range strings.SplitSeq(manual.Command(cmd), "\n") {
			if len(line) > 80 {
				t.Errorf("help %s: %s", cmd.Name, line)
			}
		}
	}
}

func TestHelpAndManPageLocateTheDocs(t *testing.T) {
	for name, text := range map[string]string{"help": manual.General(), "man page": manual.Page()} {
		for _, want := range []string{"docs/", "/usr/share/doc/lockrun", "/usr/local/share/doc/lockrun", "source tree"} {
			if !strings.Contains(text, want) {
				t.Errorf("the %s lacks %q", name, want)
			}
		}
	}
}

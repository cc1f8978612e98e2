package crontab

import (
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/proc/shellscript"
)

// The expected keys are those that release 1.3.0 generates.
func TestNonASCIINamesAreDescribedAndKeepTheirKeys(t *testing.T) {
	for _, c := range []struct{ command, key, about string }{
		{"/opt/脚本/备份.sh 密码", "job", "/opt/脚本/备份.sh"},
		{"python3 übersicht.py", "bersicht", "übersicht.py"},
		{"java -jar отчёт-v2.jar", "java", "java отчёт-v2.jar"},
		{"cd /srv/बिक्री && ./run.sh", "run", "run.sh in /srv/बिक्री"},
	} {
		source, _ := Adopt("@daily "+c.command, options)
		line := Lines(mustWrap(t, source, bare()), bare())[0]
		if line.Key != c.key || line.Flags.Last("about") != c.about {
			t.Errorf("%s: key %q, description %q", c.command, line.Key, line.Flags.Last("about"))
		}
	}
}

func TestDescriptionOfAnEarlierReleaseIsRecognized(t *testing.T) {
	const plain = "@daily java -jar 报表.jar\n"
	converted := mustWrap(t, plain, options)

	changes, _ := Compare(plain, converted, options)
	if !changes[0].IsDescribedAs("java") || changes[0].IsDescribedAs("java 备份.jar") {
		t.Errorf("IsDescribedAs matches the wrong descriptions for %+v", changes[0])
	}

	earlier := strings.Replace(converted, "'java 报表.jar'", "java", 1)
	if source, _ := Adopt(earlier, bare()); earlier == converted || strings.Contains(source, "--about") {
		t.Errorf("the generated description of\n%sbecame an option in\n%s", earlier, source)
	}
}

func TestLineWithAnEmptyConditionIsDescribed(t *testing.T) {
	if got := about(shellscript.Read("if; then backup; fi", nil), nil); got != "backup" {
		t.Errorf(`got %q, want "backup"`, got)
	}
}

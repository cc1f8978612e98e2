package crontab

import (
	"strings"
	"testing"
)

func TestTheKeyThatIsTwoDashesSurvivesConversion(t *testing.T) {
	converted, _ := Wrap("# lockrun: --key=--\n@daily job\n", options)
	if !strings.Contains(converted, " --key=-- ") || len(Check(converted, options)) > 0 {
		t.Errorf("the converted crontab is %s, and draws %v", converted, Check(converted, options))
	}

	_, line, _ := strings.Cut(converted, "\n")
	if source, _ := Adopt(line, bare()); !strings.Contains(source, "# lockrun: --key=--\n") {
		t.Errorf("the source file is %s", source)
	}
	if _, findings := Undo(line, options); len(findings) != 1 || !strings.Contains(findings[0].Text, "would change its key") {
		t.Errorf("--undo reports %v", findings)
	}
}

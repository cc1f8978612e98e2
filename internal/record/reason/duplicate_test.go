package reason

import "testing"

func TestWithDuplicateKeepsTheLogFile(t *testing.T) {
	once := WithDuplicate(WithNoOutput("stopped", "/var/log/job"))

	before, destination, _ := CutNoOutput(once)
	if before != "stopped; "+Duplicate || destination != "/var/log/job" || WithDuplicate(once) != once {
		t.Errorf("got %q", once)
	}
}

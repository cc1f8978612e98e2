package output

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/internal/ui"
)

// cuts maps a job's output to what is kept of it with a limit of 8 bytes.
var cuts = map[string]string{
	"数据库连接失败":               "失败",
	"数据库连接失败!!":             "失败!!",
	"a🙂12345":               "12345",
	"a🙂1234567":             "1234567",
	"café1234567":           "1234567",
	"\xa0\xa1 short":        "\xa0\xa1 short", // not cut
	"price \xa3123456!":     "\xa3123456!",    // Latin-1
	"caf\xe9\xa01234567":    "\xa01234567",    // only resembles the start of a character
	"1234567890\xe6\x95":    "567890\xe6\x95", // the end stays incomplete
	"123456789\xff\x80abcd": "89\xff\x80abcd",
}

func TestCutOutputBeginsWithAWholeCharacter(t *testing.T) {
	for printed, want := range cuts {
		for size := 1; size <= len(printed); size++ {
			b := &buffer{size: 8}
			for part := range slices.Chunk([]byte(printed), size) {
				b.add(stdoutStream, part)
				b.trim()
			}
			if got, copied := b.String(), b.clone().String(); got != want || copied != want {
				t.Errorf("%q in writes of %d bytes: kept %q and copied %q, want %q", printed, size, got, copied, want)
			}
		}
	}
}

func TestEachCutStreamBeginsWithAWholeCharacter(t *testing.T) {
	b := &buffer{size: 16}
	b.add(stderrStream, []byte("数据库连接失败"))
	b.add(stdoutStream, []byte("正在导出订单"))

	if got := b.String(); got != "失败订单" {
		t.Errorf("kept %q", got)
	}
}

func TestCutFileBeginsWithAWholeCharacter(t *testing.T) {
	needLinux(t)

	for printed, want := range cuts {
		for i := range 4 {
			dir, tail := t.TempDir(), Tail{Follow: i >= 2}
			var files []*os.File
			for _, name := range []string{"out", "err"} {
				files = append(files, open(t, filepath.Join(dir, name), os.O_WRONLY|os.O_APPEND|os.O_CREATE))
			}

			tail.Capture(8, files[0], files[1], ui.New(nil, ui.Options{}))
			testutil.Must(files[i%2].WriteString(printed))
			snapshot := tail.SoFar()
			tail.Collect()

			if got := tail.String(); got != want || snapshot != want {
				t.Errorf("%q, case %d: kept %q after the snapshot %q, want %q", printed, i, got, snapshot, want)
			}
		}
	}
}

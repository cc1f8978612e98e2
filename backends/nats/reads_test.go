package nats

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

// The server responds with "no message found" if it cannot open the file that holds a message.
func TestFailedReadIsNotAnAbsentDocument(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	server := testserver.StartNATS(t, "jetstream: { store_dir: "+dir+" }")
	url := "nats://" + server.Addr() + "/b"

	s := driver.Init(t, url)
	for i := range 12 { // more than the stream's first file holds
		if _, _, err := s.Swap(t.Context(), fmt.Sprint("r/", i), "", make([]byte, 900<<10)); err != nil {
			t.Fatal(err)
		}
	}

	server.Quit() // a restart empties the server's cache
	server.Restart()
	s = initialised(t, url)
	files, _ := filepath.Glob(filepath.Join(dir, "jetstream/$G/streams/KV_b/msgs/*.blk"))
	if len(files) < 2 {
		t.Fatalf("the stream has the files %v, want at least 2", files)
	}
	first := files[0]
	// A symbolic link to itself makes opening the file fail even for root.
	if err := errors.Join(os.Rename(first, first+".away"), os.Symlink(first, first)); err != nil {
		t.Fatal(err)
	}

	for _, names := range [][]string{{"r/0"}, append(slices.Repeat([]string{"r/absent"}, 100), "r/0")} {
		_, _, err := s.Load(t.Context(), names...)
		backendtest.Fails(t, err, backendtest.Temporary, "cannot read.*server's log")
	}

	_, _, err := s.Swap(t.Context(), "r/0", "another version", nil)
	backendtest.Fails(t, err, backendtest.Temporary, "cannot read")

	l, _ := s.connect(backendtest.Within(t, 30*time.Second))
	_, err = l.streamed(s.subject("r/")+">", 12)
	backendtest.Fails(t, err, backendtest.Temporary, "cannot read")

	if err := os.Rename(first+".away", first); err != nil {
		t.Fatal(err)
	}
	if items, _, err := s.Load(t.Context(), "r/0", "r/absent"); err != nil || items[0].Version == "" || items[1].Version != "" {
		t.Errorf("after the fault, Load = %.20v, %v", items, err)
	}
}

func TestAsynchronousStreamIsRejected(t *testing.T) {
	t.Parallel()
	s := driver.Open(t, "nats://"+testserver.StartNATS(t).Addr()+"/b")
	administer(t, s, "$JS.API.STREAM.CREATE.KV_b", `{"name": "KV_b", "subjects": ["$KV.b.>"], "persist_mode": "async"}`)

	backendtest.Refuses(t, s, backendtest.Permanent, "persist_mode.*new bucket")
}

package ledger

import (
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/internal/layout0"
	"github.com/lockrun/lockrun/internal/testkit/fuzztest"
)

// FuzzReplay replays an arbitrary partition. Each line of the input is a record's value, optionally
// followed by a tab and the record's header.
func FuzzReplay(f *testing.F) {
	const lock = `{"type":"LOCK","key":"k","owner":"a","token":7,"ttl_ms":9,"run_id":"r","keep_runs":2}` + "\n"

	f.Add(lock + `{"type":"RELEASE","key":"k","owner":"a","token":7,"outcome":"succeeded","keep_runs":2}`)
	f.Add(lock + `{"type":"LOCK","key":"k","owner":"b","slots":1,"last":true,"unsure":true,"past":{"done":true}}`)
	f.Add(lock + `{"type":"HEARTBEAT","key":"k","owner":"a","token":7}` + "\n" + `{"type":"BREAK","key":"k"}`)
	f.Add(lock + `{"type":"ABANDON","key":"k","owner":"a"}` + "\n" + `{"type":"PAUSE","key":"k","for_ms":5}`)
	f.Add(`{"type":"NOTE","key":"k","record":{"token":7,"outcome":"lost"}}` + "\t" +
		`{"as_of":0,"state":{"leases":[{"slot":1,"token":7}],"runs":[{"id":"r"}]}}` + "\n" + Fence)
	f.Add(`{"type":"NOTE","key":"k","record":{},"keep_runs":-1}`)

	f.Fuzz(func(t *testing.T, partition string) {
		fuzztest.LimitMemory(t, len(partition), func() {
			var l Ledger
			for i, line := range strings.Split(partition, "\n") {
				value, header, found := strings.Cut(line, "\t")
				if !found {
					header = "{}"
				}
				l.Add(Record{Offset: int64(i), Time: int64(i), Epoch: int32(i / 4), Value: []byte(value), Header: []byte(header)})
			}

			for _, key := range l.Keys(time.UnixMilli(5)) {
				for _, record := range l.Records(key.Name) {
					if record.Key != key.Name {
						t.Errorf("the history of %q has a record of %q", key.Name, record.Key)
					}
				}
				_ = l.Marks(key.Name, func([]layout0.Mark) error { return nil })
			}
		})
	})
}

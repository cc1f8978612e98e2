package quorum

import (
	"encoding/json"
	"reflect"
	"testing"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/testkit/fuzztest"
)

// FuzzCell checks the decoding of the Paxos state that each store keeps for a document.
func FuzzCell(f *testing.F) {
	f.Add([]byte(`{"Promise":"0002-b","Accepted":"0001-a","Is":{"Name":"k/a","Version":"v","Data":"e30="}}`))
	f.Add([]byte(`{"Promise":"ffffffffffffffff","Is":null}`))
	f.Add([]byte(`{"lockrun":1,"key":"a"}`))

	parse := func(data []byte) (cell, error) {
		return parseCell(backends.Item{Name: "k/a", Version: "1", Data: data})
	}

	f.Fuzz(func(t *testing.T, data []byte) {
		var c cell
		var err error
		fuzztest.LimitMemory(t, len(data), func() { c, err = parse(data) })
		if err != nil {
			return
		}

		written, err := json.Marshal(c)
		if err != nil {
			t.Fatal(err)
		}
		if again, err := parse(written); err != nil || !reflect.DeepEqual(again, c) {
			t.Errorf("%+v became %+v after a round trip: %v", c, again, err)
		}
	})
}

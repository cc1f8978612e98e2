package state

import (
	"slices"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// Any document that can be decoded must survive being encoded and decoded again.
func FuzzDocument(f *testing.F) {
	f.Add(`{"lockrun":1,"key":"k","token":7,"runs":{"r":{"n":1,"new":[1]}},"log":{"next":2},"new":{}}` + "\n" + `{"token":7}`)
	f.Add(`{"lockrun":1,"key":"k","pause":{"by":"ops"},"slots":[{"slot":1,"new":null}],"log":{"good":{"token":3}}}`)
	f.Add(`{"lockrun":1,"key":"k","pause":null,"slots":[null],"runs":{"":null},"log":{"good":null},"new":1}`)
	f.Add(`{"lockrun":2,"key":[]}`)

	f.Fuzz(func(t *testing.T, text string) {
		d, err := Decode("k", []byte(text))
		if err != nil {
			return
		}

		written := d.Encode(clock(0))
		again, err := Decode("k", written)
		testutil.Check(t, err)

		same := again.Token == d.Token && len(again.Slots) == len(d.Slots) && len(again.Runs) == len(d.Runs)
		if !same || !slices.Equal(again.Log.Recent, d.Log.Recent) {
			t.Errorf("the document changed in a round trip: %s", written)
		}
	})
}

// Anyone with write access to the store can write out-of-range numbers. Decode must reject them, so
// that they cannot cause a huge loop or a crash.
func TestDecodeRejectsOutOfRangeNumbers(t *testing.T) {
	for _, field := range []string{
		`"log":{"next":1000000000000}`, `"log":{"first":-1000000000000}`, `"log":{"first":2,"next":1}`, `"log":{"keep":-5}`,
		`"token":-1`, `"token":9007199254740992`, `"token":9223372036854775807`,
	} {
		if _, err := Decode("k", []byte(`{"lockrun":1,"key":"k",`+field+`}`)); err == nil {
			t.Errorf("%s is accepted", field)
		}
	}
}

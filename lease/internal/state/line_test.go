package state

import (
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/lockrun/lockrun/backends"
)

func TestEncodeRecordOmitsOnlyNullFields(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 0))
	pieces := []string{`,`, `"`, `\`, `}`, `:null`, `":null,`, `,"zone":null`}
	text := func() (s string) {
		for range random.IntN(4) {
			s += pieces[random.IntN(len(pieces))]
		}
		return s
	}

	for range 1000 {
		r := backends.Record{Key: text(), RunID: text(), Reason: text(), Zone: text(), Signal: text()}
		want := parseObject(string(Marshal(r)))
		maps.DeleteFunc(want, func(_ string, value any) bool { return value == nil })

		if !maps.Equal(parseObject(EncodeRecord(r)), want) {
			t.Fatalf("%s is stored as %s", Marshal(r), EncodeRecord(r))
		}
	}
}

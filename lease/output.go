package lease

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// What a run printed has a document of its own, since each renewal writes the key's. The record in the log has only its name.

// keptOutputs is how many of them a key has. They are by far the largest documents.
const keptOutputs = 20

func outputPrefix(key string) string { return "o/" + escape(key) + "/" }

// outputName is the same each time that a release is repeated.
func outputName(r backends.Record) string {
	return fmt.Sprintf("%s%s-%d", outputPrefix(r.Key), timeName(r.StartedAt), r.Token)
}

// keepOutput writes what a run printed, after its lease was released: the next run need not wait for that. Failing to do so
// changes nothing. Quoted, it is text on every store, whatever bytes it has.
func (b *backend) keepOutput(ctx context.Context, r backends.Record, output string) {
	if output == "" {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	if _, err := b.write(ctx, outputName(r), "", []byte(strconv.Quote(output))); err != nil {
		return
	}
	names, err := b.store.List(ctx, outputPrefix(r.Key))
	if err != nil {
		return
	}
	slices.Sort(names)
	b.deleteSome(ctx, names[:max(0, len(names)-keptOutputs)])
}

// readOutputs puts what the runs printed in the place of the names. One that was deleted, or is not wanted, is empty.
func (r *reporter) readOutputs(ctx context.Context, all []backends.Record) error {
	var names []string
	var of []*backends.Record
	for i := range all {
		if r.Outputs && all[i].Output != "" {
			names = append(names, all[i].Output)
			of = append(of, &all[i])
		}
		all[i].Output = ""
	}

	v, err := r.load(ctx, names)
	if err != nil {
		return err
	}

	for i, rec := range of {
		rec.Output, _ = strconv.Unquote(string(v.items[i].Data))
	}

	return nil
}

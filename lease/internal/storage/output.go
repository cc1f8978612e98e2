package storage

import (
	"context"
	"slices"
	"strconv"

	"github.com/lockrun/lockrun/backends"
)

// What a run printed has a document of its own, since each renewal writes the key's. The record in the log has only its name.

// MaxOutputs is how many of them a key has. They are by far the largest documents.
const MaxOutputs = 20

// SaveOutput writes what a run printed, after its lease was released: the next run need not wait for that. Failing to do so
// changes nothing. Quoted, it is text on every store, whatever bytes it has.
func (c *Client) SaveOutput(ctx context.Context, r backends.Record, output string) {
	if output == "" {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, c.Timeouts.Output)
	defer cancel()
	if _, err := c.Write(ctx, OutputName(r), "", []byte(strconv.Quote(output))); err != nil {
		return
	}
	names, err := c.Raw.List(ctx, Outputs.Dir(r.Key))
	if err != nil {
		return
	}
	slices.Sort(names)
	c.DeleteSome(ctx, names[:max(0, len(names)-MaxOutputs)])
}

// ParseOutput returns what SaveOutput has stored, or "" if the document is gone.
func ParseOutput(it backends.Item) string {
	output, _ := strconv.Unquote(string(it.Data))
	return output
}

package storage

import (
	"context"
	"slices"
	"strconv"

	"github.com/lockrun/lockrun/backends"
)

// A run's output is stored in a separate document, because in the key's document it would be
// rewritten at every lease renewal. The run's record contains only the output document's name.

// MaxOutputs is the number of saved outputs kept per key. Outputs are by far the largest documents.
const MaxOutputs = 20

// SaveOutput stores a run's output, ignoring errors. It is called after the lease is released, so
// that it does not delay the next run. The output is quoted so that arbitrary bytes are valid text
// in every store.
func (c *Client) SaveOutput(ctx context.Context, key, name, output string) {
	if name == "" || output == "" {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, c.Timeouts.Output)
	defer cancel()
	if _, err := c.Write(ctx, name, "", []byte(strconv.Quote(output))); err != nil {
		return
	}
	names, err := c.Raw.List(ctx, Outputs.Dir(key))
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

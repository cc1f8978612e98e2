package hedge

import (
	"context"
	"io"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
)

func TestFirst(t *testing.T) {
	type server struct {
		takes time.Duration
		err   error
	}

	denied := backends.Permanent("denied", "log in")
	for name, c := range map[string]struct {
		servers   []server
		winner    int
		err       error
		took      time.Duration
		discarded []int
	}{
		"the first server is healthy": {servers: []server{{}, {}}},
		"the first server hangs":      {servers: []server{{takes: time.Minute}, {}}, winner: 1, took: headStart, discarded: []int{0}},
		"two fail":                    {servers: []server{{err: io.EOF}, {err: denied}, {}}, winner: 2},
		"only the slow server works":  {servers: []server{{takes: time.Second}, {err: io.EOF}}, took: time.Second},
		"all fail":                    {servers: []server{{err: io.EOF}, {err: denied}, {err: io.EOF}}, winner: 1, err: denied},
	} {
		synctest.Test(t, func(t *testing.T) {
			try := func(_ context.Context, i int) (int, error) {
				time.Sleep(c.servers[i].takes)
				return i, c.servers[i].err
			}

			var discarded []int
			began := time.Now()
			winner, err := First(t.Context(), len(c.servers), try, func(i int) { discarded = append(discarded, i) })
			if winner != c.winner || err != c.err || time.Since(began) != c.took {
				t.Errorf("%s: got %d, %v after %v", name, winner, err, time.Since(began))
			}

			time.Sleep(time.Hour)
			synctest.Wait()
			if !slices.Equal(discarded, c.discarded) {
				t.Errorf("%s: discarded %v", name, discarded)
			}
		})
	}
}

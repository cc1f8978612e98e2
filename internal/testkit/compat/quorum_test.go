package compat

import (
	"fmt"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

// withoutServer returns the URL of a quorum as seen by a host that cannot reach the server at index
// n.
//
// The oldest release waits only for a majority, so it is random which writes reach the third
// server. With that server unreachable, the data is deterministic.
func withoutServer(url string, n int) string {
	addrs, _, _ := strings.Cut(strings.TrimPrefix(url, "redis+quorum://"), "?")
	return strings.Replace(url, strings.Split(addrs, ",")[n], "127.0.0.1:9", 1)
}

func TestAQuorumWhoseServersDisagree(t *testing.T) {
	t.Parallel()

	// Each fault affects a server that took part in the last run.
	for name, fault := range map[string]func(s *testserver.Redis, hash string){
		"none": func(*testserver.Redis, string) {},
		"a late grant was released": func(s *testserver.Redis, hash string) {
			s.Must("HINCRBY", hash, "token", "5000")
		},
		"a server lost its data": func(s *testserver.Redis, _ string) { s.Must("FLUSHALL") },
	} {
		t.Run(name, func(t *testing.T) {
			q := testserver.StartQuorum(t, 3, testserver.RedisConfig{})
			old, today := hosts(t, oldest, q.URL())
			for n := range q.Servers {
				old.exits(1, "-k failing -b "+withoutServer(q.URL(), n)+" -- false")
			}
			want := old.with("LOCKRUN_BACKEND=" + withoutServer(q.URL(), 2)).history()

			hash := q.Servers[0].Must("KEYS", "*:lease:failing").([]any)[0]
			fault(q.Servers[0], fmt.Sprint(hash))

			today.exits(0, "migrate").contains("records: 3")
			today.checkHistory(want, store{pattern: q.URL()}.varying()...)
			today.exits(1, "status --json failing").contains(fmt.Sprintf(`"token":%.0f`, want[0]["token"]))
			today.exits(0, "-k failing -- printenv LOCKRUN_ATTEMPT").prints("4")
		})
	}
}

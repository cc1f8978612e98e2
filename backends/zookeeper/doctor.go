package zookeeper

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/diagnose"
)

// Scope implements backends.Scoped. It identifies the ensemble by its hosts, because an ensemble
// has no name.
func (s *Store) Scope(context.Context) (string, error) {
	return fmt.Sprintf("path %s on the ensemble of %s", s.root, strings.Join(s.hosts, ",")), nil
}

// Doctor implements backends.Doctor.
func (s *Store) Doctor(ctx context.Context) []backends.Check {
	errCode, err := s.tryWrite(ctx)
	if errCode != 0 {
		err = s.refused(errCode)
	}

	checks := []backends.Check{diagnose.Checked(s, "write", "leases can be acquired", err)}
	switch {
	case errCode == codeNoNode:
		checks = append(checks, diagnose.Checked(s, "chroot", "", err))
	case errCode == codeNoAuth:
		checks = append(checks, diagnose.Checked(s, "rights", "", err))
	case err != nil:
		checks = append(checks, diagnose.Checked(s, "session", "", err))
	default:
		checks = append(checks,
			diagnose.Checked(s, "chroot", s.root+" exists", nil),
			diagnose.Checked(s, "rights", "znodes can be read, written, created and deleted", nil),
			diagnose.Checked(s, "quorum", "a write was confirmed", nil),
			s.checkQuota(ctx))
	}

	return append(checks, diagnose.CheckServers(s, len(s.hosts), func(i int) error {
		c := connect(s.dialer, s.hosts[i], s.greeting(), func() {})
		defer c.end(errClosed)

		_, err := c.roundTrip(ctx, s.timeout/2, []request{readRequest(opExists, s.root, 0)})

		return s.unreachable(ctx, c.host, err)
	}))
}

// tryWrite exercises each permission that a run needs, in transactions that leave no nodes behind.
func (s *Store) tryWrite(ctx context.Context) (code, error) {
	probe := func(name string) request {
		return multi(set(s.path("clock"), ""), create(s.path(name), s.login), remove(s.path(name)))
	}

	answers, err := s.roundTrip(ctx, probe("~"), probe("k/~"), readRequest(opGet, s.path("k"), 0))
	if err != nil {
		return 0, err
	}

	inRoot, _ := result(answers[0])
	inKeys, _ := result(answers[1])
	if inKeys == codeNoNode { // the first run creates the node k
		return inRoot, nil
	}

	return cmp.Or(inKeys, answers[2].code), nil
}

// checkQuota compares usage with the quota. ZooKeeper allows at most one quota on a path and its
// ancestors.
func (s *Store) checkQuota(ctx context.Context) backends.Check {
	for _, at := range append(s.parents(), s.root) {
		quota := "/zookeeper/quota" + at
		answers, _, err := s.read(ctx, readRequest(opGet, quota+"/zookeeper_limits", 0), readRequest(opGet, quota+"/zookeeper_stats", 0))
		if err != nil {
			return diagnose.Checked(s, "size", "not checked: the quota cannot be read", nil)
		}

		if answers[0].code == codeNoNode {
			continue
		}

		limits, used := quotaOf(answers[0]), quotaOf(answers[1])
		share := 0.0
		for limit, use := range map[string]string{
			"count": "count", "countHardLimit": "count", "bytes": "bytes", "byteHardLimit": "bytes",
		} {
			if limits[limit] > 0 {
				share = max(share, used[use]/limits[limit])
			}
		}

		check := diagnose.Checked(s, "size", fmt.Sprintf("%s uses %.0f%% of its quota", at, 100*share), nil)
		if share >= 0.8 {
			check.Remedy = "run lockrun prune, or raise the quota with setquota"
		}

		return check
	}

	return diagnose.Checked(s, "size", "the path has no quota; lockrun does not check how much memory the servers have left", nil)
}

// quotaOf parses the data of a quota node, such as "count=5,bytes=-1=;countHardLimit=9".
func quotaOf(a response) map[string]float64 {
	data, _ := cutString(a.body)

	numbers := map[string]float64{}
	for _, match := range regexp.MustCompile(`(\w+)=(\d+)`).FindAllStringSubmatch(string(data), -1) {
		numbers[match[1]], _ = strconv.ParseFloat(match[2], 64)
	}

	return numbers
}

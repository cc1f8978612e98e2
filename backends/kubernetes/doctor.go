package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/internal/manual"
	"github.com/lockrun/lockrun/internal/storekit/diagnose"
	"github.com/lockrun/lockrun/internal/storekit/parallel"
)

const (
	leaseQuota = "count/leases.coordination.k8s.io"
	makeRoom   = "raise the namespace's quota on Leases, or lower history_keep and run lockrun prune"

	// manyLeases is the count at which Doctor recommends pruning. That many Leases use about 100 MB
	// of an API server's memory.
	manyLeases = 10_000
)

// Doctor implements backends.Doctor.
func (s *Store) Doctor(ctx context.Context) []backends.Check {
	if err := s.findCluster(); err != nil {
		return []backends.Check{diagnose.Checked(s, "write", "", err)}
	}

	// Use a dry-run create, because only a create is checked against the namespace, the quota and
	// the admission rules.
	trial := object{"metadata": pack("k/~", "", nil).Metadata}
	_, err := s.ask(ctx, "POST", "?dryRun=All", trial, new(receipt))

	checks := []backends.Check{
		diagnose.Checked(s, "write", "leases can be acquired", err),
		diagnose.Checked(s, "rights", "the account has all required permissions", s.checkPermissions(ctx)),
		s.checkQuota(ctx),
		s.checkSize(ctx),
	}

	if cause, remedy, found := strings.Cut(s.Warning(), "; "); found {
		checks = append(checks, s.passed("cluster", cause, remedy))
	}
	if s.TLS.InsecureSkipVerify {
		checks = append(checks, s.passed("tls", "the server's certificate is not verified",
			"replace insecure-skip-tls-verify with certificate-authority in "+s.cluster.From))
	}

	return checks
}

func (s *Store) passed(what, cause, remedy string) backends.Check {
	return backends.Check{Backend: s.name, Check: what, OK: true, Cause: cause, Remedy: remedy}
}

func (s *Store) checkPermissions(ctx context.Context) error {
	reviews := s.cluster.Server + "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews"

	return parallel.Each(len(verbs), func(i int) error {
		var may struct{ Status struct{ Allowed bool } }
		what := object{"namespace": s.namespace, "verb": verbs[i], "group": "coordination.k8s.io", "resource": "leases"}

		_, err := s.Ask(ctx, "POST", reviews, nil, object{"spec": object{"resourceAttributes": what}}, &may)
		if err == nil && !may.Status.Allowed {
			return &backends.Error{Err: errors.New("the account lacks permission to " + verbs[i] + " leases"), Remedy: s.help(403, "")}
		}

		return err
	})
}

func (s *Store) checkQuota(ctx context.Context) backends.Check {
	var quotas struct {
		Items []struct {
			Metadata struct{ Name string }
			Status   struct{ Hard, Used map[string]string }
		}
	}
	_, err := s.Ask(ctx, "GET", s.cluster.Server+"/api/v1/namespaces/"+s.namespace+"/resourcequotas", nil, nil, &quotas)
	if err != nil || quotas.Items == nil {
		return s.passed("quota", "not checked: lockrun cannot list the namespace's resource quotas", "")
	}

	cause := "the namespace has no quota on Leases"
	for _, q := range quotas.Items {
		if q.Status.Hard[leaseQuota] == "" {
			continue
		}

		used, hard := quantity(q.Status.Used[leaseQuota]), quantity(q.Status.Hard[leaseQuota])
		cause = fmt.Sprintf("%.0f of the %.0f Leases allowed by quota %s are in use", used, hard, q.Metadata.Name)
		if used >= 0.8*hard {
			return s.passed("quota", cause, makeRoom)
		}
	}

	return s.passed("quota", cause, "")
}

// quantity parses a Kubernetes quantity, such as "2k" for 2000.
func quantity(text string) float64 {
	units := map[string]float64{"": 1, "k": 1e3, "M": 1e6, "G": 1e9, "Ki": 1 << 10, "Mi": 1 << 20, "Gi": 1 << 30}
	digits := strings.TrimRight(text, "kKMGi")
	n, _ := strconv.ParseFloat(digits, 64)

	return n * units[text[len(digits):]]
}

func (s *Store) checkSize(ctx context.Context) backends.Check {
	var first list
	_, err := s.ask(ctx, "GET", "?limit=1", nil, &first)
	if err != nil || first.Metadata.Continue != "" && first.Metadata.RemainingItemCount == 0 {
		return s.passed("size", "not checked: lockrun cannot count the Leases", "")
	}

	n := len(first.Items) + first.Metadata.RemainingItemCount
	check := s.passed("size", fmt.Sprintf("Leases in the namespace: %d", n), "")
	if n >= manyLeases {
		check.Remedy = "run lockrun prune, or follow " + manual.Move + "; each Lease uses space in the cluster's etcd"
	}

	return check
}

package web

import (
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/backends"
)

// rowNames returns the names of the jobs or hosts that an overview lists.
func rowNames(page string) (names []string) {
	for _, m := range regexp.MustCompile(`<th scope="row">.*?<[ab] [^>]*>([^<]*)`).FindAllStringSubmatch(page, -1) {
		names = append(names, m[1])
	}
	return names
}

func TestSearch(t *testing.T) {
	h := New(t.Context(), optionsFor(newShop(morning)))

	for _, c := range []struct{ by, query, want string }{
		{"", " Backup\t", "backup"},
		{"", "all suppliers", "supplier-invoices"},
		{"", "failed", "supplier-invoices"},
		{"", "failing", "supplier-invoices"},
		{"", "LATE ", "backup"},
		{"", "slow", "search-index"},
		{"", "paused", "price-import"},
		{"", "running", "search-index product-images settlement"},
		{"", "held", "search-index product-images settlement"},
		{"", "lat", "backup"},
		{"", "fail", "supplier-invoices"},
		{"", "exit code 2", "supplier-invoices"},
		{"", "not started", "backup"},
		{"", "attention", "supplier-invoices backup search-index"},
		{"", "need attention", "supplier-invoices backup search-index"},
		{"", "missed", "backup cart-cleanup"},
		{"", "ailed", ""},
		{"", "fre", ""},
		{"", "worker", ""},
		{"host", "web", "web-1 web-2"},
		{"host", "running", "jobs-7d9f4-x2klp web-1 web-2 worker-1 worker-2"},
		{"host", "failed", "web-1 worker-1"},
	} {
		names := rowNames(get(t, h, "/?by="+c.by+"&q="+url.QueryEscape(c.query)).Body.String())
		if got := strings.Join(names, " "); got != c.want {
			t.Errorf("%q finds %q, want %q", c.query, got, c.want)
		}
	}
}

func TestSearchFindsACrash(t *testing.T) {
	if j := jobWithRecords(scheduled(ago(backends.Crashed, hour))); !newSearch("crashed").matchesJob(j) {
		t.Errorf("the search does not find the job whose summary is %q", j.Summary)
	}
}

func TestTheSearchBoxIsAlwaysPresent(t *testing.T) {
	for jobs := range 2 {
		h := New(t.Context(), optionsFor(newLargeShop(jobs, 1)))
		for _, path := range []string{"/", "/?by=host"} {
			wants(t, path, get(t, h, path).Body.String(), `<input type="search"`)
		}
	}
}

func TestSearchForRunningOmitsIdleHosts(t *testing.T) {
	idle := &holder{name: "web-1", hasMatch: true}
	if newSearch("running").matchesHost(idle) {
		t.Error("the search finds a host whose job is running elsewhere")
	}
}

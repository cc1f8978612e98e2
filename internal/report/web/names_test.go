package web

import (
	"fmt"
	"hash/crc32"
	"math/rand"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/schedule"
)

// newConvertedShop returns a store with 30 jobs converted from a crontab in Denver's time zone.
// Half of their keys are hashes, and two jobs are failing.
func newConvertedShop(now time.Time) *shop {
	s := &shop{r: rand.New(rand.NewSource(7)), now: now}

	times := []string{"0 2 * * *", "15 * * * *", "5,20,35,50 8-18 * * mon-fri", "@daily", "30 */4 * * *"}
	tasks := strings.Fields(`charge_subscriptions send_invoices clearsessions sync_stock send_digest rebuild_search_index expire_carts
		import_prices export_orders_to_accounting retry_webhooks purge_uploads update_rates remind_trials build_sitemap score_leads`)

	for i := range 2 * len(tasks) {
		key := tasks[i%len(tasks)]
		about, expr := "manage.py "+key+" in /srv/shop", "CRON_TZ=America/Denver "+times[i%len(times)]
		if i < len(tasks) {
			key = fmt.Sprintf("manage-%08x", crc32.ChecksumIEEE([]byte(key)))
		}

		cron := schedule.Recorded(expr, "")
		var last *backends.Record
		for tick := cron.After(now.Add(-48 * time.Hour)); tick.Before(now.Add(-time.Minute)); tick = cron.After(tick) {
			last = s.run(key, hosts[s.r.Intn(3)], tick, time.Duration(5+i)*time.Second, backends.Succeeded)
			last.About, last.Schedule, last.Zone, last.RunID = about, expr, "America/Denver", tick.UTC().Format(time.RFC3339)
		}

		switch i {
		case 2:
			last.Outcome, last.ExitCode, last.Output = backends.Failed, new(1), "stripe.error.AuthenticationError: Expired API Key provided\n"
		case 16:
			last.Outcome, last.ExitCode, last.Reason = backends.Failed, new(2), "it printed nothing, since its output goes to /var/log/shop/cron.log"
		}
	}

	s.sort()
	return s
}

func TestConvertedJobsHaveReadableNamesAndSchedules(t *testing.T) {
	denver, err := time.LoadLocation("America/Denver")
	if err != nil {
		t.Fatal(err)
	}

	options := optionsFor(newConvertedShop(morning))
	elsewhere := New(t.Context(), options)
	options.Zone = denver
	there := New(t.Context(), options)

	overview := get(t, there, "/").Body.String()
	wants(t, "the overview", overview, ">manage.py clearsessions</a>", ">manage-afa42d86 in /srv/shop<", ">send_invoices</a>", "<code>0 2 * * *</code><td")
	if strings.Contains(overview, "Denver") {
		t.Error("a schedule shows its time zone, although the page uses the same zone")
	}
	wants(t, "a page in UTC", text(get(t, elsewhere, "/").Body.String()), "0 2 * * * America/Denver")

	job := text(get(t, there, "/job?key=send_invoices").Body.String())
	wants(t, "the job", job, "Schedule 15 * * * * .", "output was redirected to /var/log/shop/cron.log on w")
	if strings.Contains(job, "--keep-output") {
		t.Error("the page suggests --keep-output, which the job already uses")
	}
}

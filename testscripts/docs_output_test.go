package testscripts

import "github.com/lockrun/lockrun/internal/testkit/testutil"

// output installs the page's crontab, and runs its line once with lockrun retry.
func (d *document) output() {
	d.withProd()
	testutil.WriteFile(d.t, d.home("report"), "#!/bin/sh\necho sent 214 reports\n", 0o755)

	d.install(recipeDefaults + "MAILTO=ops@example.org\n" + d.block("cron"))
	d.shell("lockrun retry shop/report; grep 'sent 214' ~/report.log")

	d.runReplacing("6h12m ago", "1s ago")
}

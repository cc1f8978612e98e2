package testscripts

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/lockrun/lockrun/internal/schedule"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// program writes a shell script to the document's working directory.
func (d *document) program(name, text string) {
	testutil.WriteFile(d.t, filepath.Join(d.dir, "work", name), "#!/bin/sh\n"+text+"\n", 0o755)
}

func (d *document) choosing() {
	d.withProd()
	d.run()
}

// waiting provides a deploy script whose first run exits as soon as a second run is waiting.
func (d *document) waiting() {
	d.withProd()

	d.program("deploy", `test $1 = v41 || exec echo deployed $1
touch started
until lockrun status -b prod --json deploy 2>&1 | grep -q '"waiters":1'; do sleep 0.05; done`)

	d.run()
}

func (d *document) largeFleets() {
	d.withProd()
	d.runReplacing("--splay 5m", "--splay 1ms")
}

func (d *document) reference() {
	d.withProd()

	collector := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer collector.Close()

	d.runReplacing("http://localhost:4318", collector.URL)
}

func (d *document) scripts() {
	need(d.t, "sqlite3")
	d.withProd()

	d.program("report.sh", d.block("shell report.sh"))
	d.run()
}

func (d *document) ci() {
	d.program("migrate", "true")
	d.run()
	d.shell(d.block("shell steps"))
}

// troubleshooting also checks that the binary contains every message that the page quotes.
func (d *document) troubleshooting() {
	d.run()

	program, err := os.ReadFile(filepath.Join(binDir, "lockrun"))
	testutil.Check(d.t, err)

	rows := d.rowsThatQuote()
	if len(rows) == 0 {
		d.t.Fatalf("%s quotes no message", d.name)
	}

	for _, cells := range rows {
		for _, phrase := range regexp.MustCompile("`, `| \\.\\.\\. ").Split(cells[0], -1) {
			if !bytes.Contains(program, []byte(phrase)) {
				d.t.Errorf("%s quotes %q, which is not in the lockrun binary", d.name, phrase)
			}
		}
	}
}

// timeZones also recomputes the page's table of ticks.
func (d *document) timeZones() {
	d.withProd()
	d.run()

	berlin, err := time.LoadLocation("Europe/Berlin")
	testutil.Check(d.t, err)
	nights := []time.Time{time.Date(2026, 3, 29, 0, 59, 0, 0, berlin), time.Date(2026, 10, 25, 0, 59, 0, 0, berlin)}

	rows := d.rowsThatQuote()
	if len(rows) == 0 {
		d.t.Fatalf("%s has no table of ticks", d.name)
	}

	for _, cells := range rows {
		s, err := schedule.Parse("CRON_TZ=Europe/Berlin " + cells[0])
		testutil.Check(d.t, err)

		for i, night := range nights {
			var ticks []string
			for tick := s.After(night); tick.Day() == night.Day() && tick.Hour() < 4; tick = s.After(tick) {
				ticks = append(ticks, tick.Format("15:04 MST"))
			}

			if got := strings.Join(ticks, ", "); got != cells[1+i] {
				d.t.Errorf("%s: %s has the ticks %s, but the page lists %s", d.name, cells[0], got, cells[1+i])
			}
		}
	}
}

// rowsThatQuote returns the cells of each table row that starts with a backquote. It strips the
// outer backquotes from the first cell.
func (d *document) rowsThatQuote() (rows [][]string) {
	for line := range strings.Lines(readRepo(d.t, d.name)) {
		if strings.HasPrefix(line, "| `") {
			cells := strings.Split(strings.Trim(line, "| \n"), " | ")
			cells[0] = strings.Trim(cells[0], "`")
			rows = append(rows, cells)
		}
	}
	return rows
}

func (d *document) options() {
	// The worker ends once lockrun has had time to say that it waits.
	testutil.WriteFile(d.t, filepath.Join(d.dir, "work", "import.sh"), "#!/bin/sh\nsleep 4\nexit\n", 0o755)
	testutil.WriteFile(d.t, filepath.Join(d.dir, "db.pass"), "secret\n", 0o600)
	d.replacements = append(d.replacements, "/etc/lockrun/db.pass", filepath.Join(d.dir, "db.pass"),
		"postgres://lockrun@db.example/ops", "sqlite://"+filepath.Join(d.dir, "prod.db"))
	d.run()
}

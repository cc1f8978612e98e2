// Package web implements the web page of lockrun serve. It shows which jobs are running, failing or
// late on all hosts that share a store.
//
// The page is read-only. It is rendered on the server, including its charts, so it works without
// JavaScript. Links are relative and routing uses only the last path element, so the page also
// works behind a reverse proxy and under any prefix.
//
// One reader polls the store for all viewers, on demand and at most every 5 seconds (reader.go). It
// fetches only new records and caches them (cache.go). job.go describes each job's health, and
// pages.go and lane.go render the result. An HTTP request accesses the store only to read the
// output snapshots that its page shows (snapshots.go).
//
// Each response states how long its data counts as current (freshness.go). The script in
// page/script updates the document in place, and shows a warning if that time passes without a
// newer response.
package web

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"context"
	"embed"
	"html/template"
	"io"
	"net/http"
	"path"
	"strings"
	"time"
	"unicode"

	"github.com/lockrun/lockrun/internal/client/survey"
	"github.com/lockrun/lockrun/internal/report/terminal"
)

// Options configures the page.
type Options struct {
	Open    func() (survey.Source, error) // opens the store; called again after an error
	Timeout time.Duration                 // for each store request
	Zone    *time.Location                // the time zone for displayed times
	Prefix  string                        // show only keys with this prefix
	Groups  []string                      // key prefixes, each shown as one job
	Hosts   AllowedHosts                  // the accepted Host headers
	Viewers Viewers                       // the local users who may see stored output
	Advise  terminal.Adviser              // builds the suggested commands

	// MetricsOnly serves only /metrics and /healthz, because the page and the records can reveal
	// more than the metrics do.
	MetricsOnly bool
}

//go:embed page
var files embed.FS

// scriptParts lists the files of script.js. They are served as one file, so that a browser cannot
// combine cached parts of different releases.
var scriptParts = []string{"refresh.js", "update.js", "output.js", "input.js"}

type server struct {
	reader *reader
	pages  *template.Template
}

// New returns a handler for the page and its API: /metrics, /healthz, /api/status and /api/history.
// The handler polls the store in the background until ctx is cancelled.
func New(ctx context.Context, o Options) http.Handler {
	s := &server{reader: newReader(o)}
	s.pages = template.Must(template.New("").Funcs(functions(o.Advise)).ParseFS(files, "page/*.html"))
	s.reader.request() // the first poll is the slowest, so start it now
	go s.reader.run(ctx)
	return s
}

// policy allows data: images for the icon of a stale page, which must load without the server.
const policy = "default-src 'none'; style-src 'self'; script-src 'self'; connect-src 'self'; img-src 'self' data:; " +
	"form-action 'self'; base-uri 'none'; frame-ancestors 'none'"

func (s *server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Content-Security-Policy", policy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("Cache-Control", "no-store")
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		h.Set("Allow", "GET, HEAD")
		http.Error(w, "this page is read-only; use the command line to change something", http.StatusMethodNotAllowed)
		return
	}
	_, name := path.Split(r.URL.Path)
	switch {
	case name == "healthz": // probes may use any host name
	case !s.reader.o.Hosts.admits(r.Host):
		refuseHost(w)
		return
	case s.reader.o.MetricsOnly && name != "metrics":
		pointToMetrics(w, name)
		return
	}

	switch name {
	case "script.js":
		h.Set("Cache-Control", "max-age=300")
		send(w, r, http.StatusOK, "text/javascript; charset=utf-8", writeScript)
	case "style.css", "ok.svg", "bad.svg":
		h.Set("Cache-Control", "max-age=300")
		http.ServeFileFS(w, r, files, "page/"+name)
	case "events":
		s.events(w, r)
	case "metrics", "healthz", "status", "history":
		s.api(w, r, name)
	default:
		s.page(w, r, name)
	}
}

func writeScript(w io.Writer) {
	for _, name := range scriptParts {
		part, _ := files.ReadFile("page/script/" + name) // the files are embedded
		_, _ = w.Write(part)
	}
}

func pointToMetrics(w http.ResponseWriter, name string) {
	code := http.StatusNotFound
	if name == "" {
		code = http.StatusOK
	}

	http.Error(w, "lockrun: the metrics are at /metrics", code)
}

// page renders an HTML page.
func (s *server) page(w http.ResponseWriter, r *http.Request, name string) {
	v, hidden := s.reader.o.Viewers.filter(r, s.reader.viewForPage(r.Context()))
	p := newPage(v, name, r.URL.Query())
	if hidden != nil {
		p.hideOutputs(hidden)
	} else {
		p.loadSnapshots(r.Context(), &s.reader.snapshots)
	}

	var b bytes.Buffer
	if err := s.pages.ExecuteTemplate(&b, p.Name+".html", p); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	send(w, r, p.status(), "text/html; charset=utf-8", func(w io.Writer) { _, _ = w.Write(bytes.Map(visible, b.Bytes())) })
}

// visible replaces control characters and bidirectional text controls with printable symbols, so
// that a key or a job's output cannot spoof other text.
func visible(r rune) rune {
	switch {
	case r == '\n' || r == '\t':
		return r
	case r < ' ':
		return 0x2400 + r
	case r == 0x7f:
		return 0x2421
	case unicode.IsControl(r), unicode.Is(unicode.Bidi_Control, r):
		return unicode.ReplacementChar
	}
	return r
}

// send responds with the output of write, compressed if the client accepts gzip. It ignores write
// errors, which occur only if the client has disconnected.
func send(w http.ResponseWriter, r *http.Request, code int, contentType string, write func(io.Writer)) {
	w.Header().Set("Vary", "Accept-Encoding")
	w.Header().Set("Content-Type", contentType)

	body := bufio.NewWriter(w)
	if strings.Contains(r.Header.Get("Accept-Encoding"), "gzip") {
		w.Header().Set("Content-Encoding", "gzip")
		z, _ := gzip.NewWriterLevel(w, gzip.BestSpeed) // fails only for unknown levels
		defer z.Close()
		body.Reset(z)
	}

	w.WriteHeader(code)
	write(body)
	_ = body.Flush()
}

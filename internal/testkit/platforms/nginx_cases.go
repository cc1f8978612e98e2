package main

import (
	"bufio"
	"fmt"
	"html"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"
)

const nginxPart = "nginx"

var nginxCases = []testCase{
	{"the page works below a path prefix, through outages of PostgreSQL and of serve", pageBehindNginx},
}

// nginxConfig leaves buffering and all other proxy settings at their defaults. The first location
// removes the prefix, and the second passes it on.
const nginxConfig = `daemon off;
user www-data;
pid %[1]s/nginx.pid;
events {}
http {
	access_log off;
	server {
		listen 127.0.0.1:%[2]s;
		location /ops/lockrun/ { proxy_pass http://127.0.0.1:%[3]s/; }
		location /kept/ { proxy_pass http://127.0.0.1:%[3]s; }
	}
}
`

// proxiedPage is the URL of the overview behind the proxy.
type proxiedPage string

// get follows a relative link, and returns the response's status code and body.
func (p proxiedPage) get(link string) (code int, body string) {
	base, err := url.Parse(string(p))
	check(err)
	target, err := base.Parse(link)
	check(err)

	response, err := (&http.Client{Timeout: time.Minute}).Get(target.String())
	if err != nil {
		return 0, err.Error()
	}
	defer response.Body.Close()

	data, err := io.ReadAll(response.Body)
	check(err)
	return response.StatusCode, string(data)
}

// await waits until the page at link contains text, and returns that page.
func (p proxiedPage) await(link, text string) (body string) {
	err := catchFailure(func() {
		awaitWithin(time.Minute, fmt.Sprintf("%s%s contains %q", p, link, text), func() bool {
			_, body = p.get(link)
			return strings.Contains(body, text)
		})
	})
	if err != nil {
		fail("%v; the last response was:\n%s", err, body)
	}
	return body
}

// checkLinks follows each link of a page. The proxy responds with 404 outside the prefix.
func (p proxiedPage) checkLinks(page string) {
	for _, m := range regexp.MustCompile(` (?:href|src)="([^"#]+)"`).FindAllStringSubmatch(page, -1) {
		if code, body := p.get(html.UnescapeString(m[1])); code != http.StatusOK {
			fail("the link %s leads to status %d:\n%s", m[1], code, body)
		}
	}
}

// awaitEvent fails if the proxy buffers the event stream, which would take hours to fill a buffer.
func (p proxiedPage) awaitEvent() {
	response, err := (&http.Client{Timeout: time.Minute}).Get(string(p) + "events")
	check(err)
	defer response.Body.Close()

	for lines := bufio.NewScanner(response.Body); lines.Scan(); {
		if strings.HasPrefix(lines.Text(), "data:") {
			return
		}
	}
	fail("no event has passed through the proxy")
}

// startNginx starts a proxy for the given port, and returns its origin.
func startNginx(t *trial, upstreamPort string) string {
	s, port := t.newServer()
	origin := "http://127.0.0.1:" + port

	check(os.MkdirAll("/var/lib/nginx", 0o755))
	config := write(filepath.Join(s.dir, "nginx.conf"), fmt.Sprintf(nginxConfig, s.dir, port, upstreamPort))

	s.url, s.argv = origin, []string{filepath.Join(cacheDir, nginxPart, "files/usr/sbin/nginx"), "-e", "stderr", "-c", config}
	s.isReady = func() bool { code, _ := proxiedPage(origin).get("/"); return code != 0 }
	s.start()
	return origin
}

func pageBehindNginx(t *trial) {
	database := startOwnPostgres(t)
	variable := "LOCKRUN_BACKEND=" + strings.Replace(database.url, "@", ":"+firstPassword+"@", 1)
	try("env", variable, "lockrun", "init").must()

	serve, port := t.newServer()
	t.logs = append(t.logs, func() string { return read(serve.dir + ".out") })
	serve.url = "lockrun serve"
	serve.argv = []string{"env", variable, "lockrun", "serve", "--listen", "127.0.0.1:" + port, "--allow-user", "www-data"}
	serve.isReady = func() bool { code, _ := proxiedPage("http://127.0.0.1:" + port).get("/style.css"); return code != 0 }
	serve.start()

	origin := startNginx(t, port)
	page := proxiedPage(origin + "/ops/lockrun/")
	const jobLink = "job?key=shop%2Fimport"

	// The job prints a line, and fails when its stdin is closed.
	job := exec.Command("env", variable, "lockrun", "--key", "shop/import", "--live-output", "-c", "echo imported 500 rows; cat; exit 3")
	stdin, err := job.StdinPipe()
	check(err)
	job.Stdout, job.Stderr = io.Discard, os.Stderr
	check(job.Start())
	wantText(page.await(jobLink, "imported 500 rows"), "Output so far")

	check(stdin.Close())
	_ = job.Wait() // the page shows the exit code
	failed := page.await(jobLink, "Failed with exit code 3")

	for _, p := range []proxiedPage{page, proxiedPage(origin + "/kept/")} {
		p.checkLinks(failed + p.await("", "shop/import needs attention"))
		p.awaitEvent()
	}

	// Only the variable has the password, so the suggested command must leave the store to it.
	wantText(failed, "LOCKRUN_BACKEND selects "+database.url)
	command := regexp.MustCompile(`<pre>(lockrun .*)COMMAND</pre>`).FindStringSubmatch(failed)
	if command == nil || strings.Contains(failed, ":"+firstPassword) {
		fail("the page has no command, or shows the password:\n%s", failed)
	}
	line := regexp.MustCompile(`<[^>]*>`).ReplaceAllString(command[1], "")
	try("env", variable, "sh", "-c", html.UnescapeString(line)+"true").must()
	page.await("", "shop/import is healthy")

	database.stop()
	wantText(page.await(jobLink, "<b>The store is unavailable"), "Succeeded")

	serve.stop()
	page.await(jobLink, "502 Bad Gateway")
	serve.start()
	page.await(jobLink, "connection refused")

	database.start()
	page.await("", "shop/import is healthy")
	page.awaitEvent()
}

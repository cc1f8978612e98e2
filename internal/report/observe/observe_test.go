package observe

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/storekit/retry"
	"github.com/lockrun/lockrun/internal/ui"
)

func TestMain(m *testing.M) {
	if os.Args[0] == HookHelper {
		_ = HookMain()
		return
	}

	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: new(nameServer).dial}
	os.Setenv("NO_PROXY", "collector.test.") // a proxy, as scripts/loopback-only can set, would replace the lookup
	os.Exit(m.Run())
}

const ample = time.Minute

// manualTimeout returns a context that times out when the test calls timeOut.
func manualTimeout(t *testing.T) (ctx context.Context, timeOut func()) {
	ctx, stop := context.WithTimeout(t.Context(), ample)
	t.Cleanup(stop)
	ctx, cancel := context.WithCancelCause(ctx)
	return ctx, func() { cancel(context.DeadlineExceeded) }
}

// tries returns a context that allows n HTTP requests, and times out during the next one.
func tries(t *testing.T, n int) context.Context {
	ctx, timeOut := manualTimeout(t)
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GetConn: func(string) {
		if n--; n < 0 {
			timeOut()
		}
	}})
}

// captured returns what f writes to its file.
func captured(t *testing.T, f func(*os.File)) string {
	out, err := os.Create(filepath.Join(t.TempDir(), "out"))
	if err != nil {
		t.Fatal(err)
	}
	defer out.Close()
	f(out)
	text, _ := os.ReadFile(out.Name())
	return string(text)
}

func TestHook(t *testing.T) {
	large := strings.Repeat("x", 1<<20) // more than a pipe holds, like a record with 64 KB of output
	for name, c := range map[string]struct{ command, stdin, out, err string }{
		"input and output":  {command: "cat; echo \"$A\"; echo \xff >&2", stdin: "{}", out: "{}\n1\n2\n\xff\n"},
		"large record":      {command: "echo $(wc -c)", stdin: large, out: "1048577\n"},
		"unread record":     {command: "true", stdin: large},
		"failure":           {command: "exit 3", err: "exited with code 3"},
		"signal":            {command: "kill -9 $$", err: "exited with code 137"},
		"too long for exec": {command: large + large, err: "cannot execute /bin/sh: argument list too long"},
		"flood":             {command: "cat", stdin: large, out: large[:maxOutput], err: "output beyond the first 64 KB was discarded"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var err error
			ctx, _ := manualTimeout(t)
			out := captured(t, func(f *os.File) {
				err = runHook(ctx, c.command, append(os.Environ(), "A=1\n2"), []byte(c.stdin), f)
			})
			if out != c.out || fmt.Sprint(err) != cmp.Or(c.err, "<nil>") {
				t.Errorf("printed %.100q, returned %v", out, err)
			}
		})
	}
}

func TestHookStopsItsParent(t *testing.T) {
	t.Parallel()
	ctx, timeOut := manualTimeout(t)
	stopped := filepath.Join(t.TempDir(), "stopped")
	go func() {
		for retry.Sleep(ctx, 10*time.Millisecond) {
			if _, err := os.Stat(stopped); err == nil {
				timeOut()
			}
		}
	}()
	err := runHook(ctx, `kill -STOP $PPID; : >"$FILE"`, []string{"FILE=" + stopped}, nil, os.Stderr)
	if fmt.Sprint(err) != "did not exit in time; some of the hook's processes may still be running" {
		t.Errorf("returned %v", err)
	}
}

func TestPanicIsAWarning(t *testing.T) {
	output := captured(t, func(f *os.File) {
		o := New(&config.Config{HookTimeout: ample}, ui.New(f, ui.Options{}), nil)
		<-o.start(o.ctx, "the ping", func(context.Context) error { panic("oops") })
		o.ui.Flush()
	})
	if output != "lockrun: warning: the ping: internal error, please report it: oops\n" {
		t.Errorf("got output %q, want a warning about the panic", output)
	}
}

func TestPingRetries(t *testing.T) {
	for want, statuses := range map[string][]int{ // after these, the server hangs
		"<nil>": {503, 429, 204}, "responded with 404 Not Found": {404, 200}, "responded with 503 Service Unavailable": {503},
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			var requests atomic.Int32
			s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if _, password, _ := r.BasicAuth(); password != "secret" || r.RequestURI != "/a%2Fsecret/3?secret" {
					t.Errorf("got a request for %s with password %q", r.RequestURI, password)
				}
				if n := int(requests.Add(1)); n <= len(statuses) {
					w.WriteHeader(statuses[n-1])
				} else {
					<-r.Context().Done()
				}
			}))
			defer s.Close()
			err := ping(tries(t, len(statuses)), "http://user:secret@"+s.Listener.Addr().String()+"/a%2Fsecret/?secret", "/3", nil)
			if strings.TrimPrefix(fmt.Sprint(err), s.URL+" ") != want {
				t.Errorf("after %d tries: %v", requests.Load(), err)
			}
		})
	}
}

func TestPingErrorsHideTheURL(t *testing.T) {
	for to, want := range map[string]string{"http://127.0.0.1:1/secret": "refused", "http://h:secret/": "the URL is not valid"} {
		if got := fmt.Sprint(ping(tries(t, 1), to, "", nil)); strings.Contains(got, "secret") || !strings.Contains(got, want) {
			t.Errorf("%s: %s", to, got)
		}
	}
}

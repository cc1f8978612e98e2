package testscripts

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"unicode"

	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// These tests expose lockrun to hostile servers and data, and look for leaked secrets.
// docs/security.md describes the guarantees that they verify.

// checkMemory checks that the run's peak RSS was at most 1 GiB, far less than buffering a hostile
// response would take.
func (r *run) checkMemory() {
	r.h.t.Helper()
	if used := r.cmd.ProcessState.SysUsage().(*syscall.Rusage).Maxrss; used > 1<<20 { // KB
		r.h.t.Errorf("%s used %d MB of memory", r.name, used>>10)
	}
}

// fakeRedis imitates an empty Redis server. Once reply is set, it sends that reply to every GET and
// EVAL.
type fakeRedis struct {
	net.Listener
	reply atomic.Pointer[string]
}

func newFakeRedis(t *testing.T) *fakeRedis {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	testutil.Check(t, err)
	t.Cleanup(func() { l.Close() })
	f := &fakeRedis{Listener: l}
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go f.serve(c)
		}
	}()
	return f
}

func (f *fakeRedis) set(reply string) { f.reply.Store(&reply) }

// serve handles one connection, whose commands must be arrays of bulk strings.
func (f *fakeRedis) serve(c net.Conn) {
	defer c.Close()
	r := bufio.NewReader(c)
	for {
		words, err := readCommand(r)
		if err != nil {
			return
		}
		word := strings.ToUpper(words[0])
		reply := defaultReplies[word]
		if override := f.reply.Load(); override != nil && (word == "GET" || word == "EVAL") {
			reply = *override
		}
		if _, err = io.WriteString(c, reply); err != nil {
			return
		}
	}
}

func readCommand(r *bufio.Reader) (words []string, err error) {
	var n, size int
	if _, err := fmt.Fscanf(r, "*%d\r\n", &n); err != nil || n < 1 {
		return nil, errors.Join(err, io.ErrUnexpectedEOF)
	}
	for range n {
		if _, err := fmt.Fscanf(r, "$%d\r\n", &size); err != nil {
			return nil, err
		}
		word := make([]byte, size+2)
		if _, err := io.ReadFull(r, word); err != nil {
			return nil, err
		}
		words = append(words, string(word[:size]))
	}
	return words, nil
}

// defaultReplies are the replies of a server that has no documents and accepts every write.
var defaultReplies = map[string]string{
	"HELLO": "-ERR unknown command\r\n", "TIME": clockTime, "GET": "$-1\r\n", "PERSIST": ":0\r\n", "EVAL": "*1\r\n" + clockTime, "DEL": ":0\r\n", "ZREM": ":0\r\n", "PUBLISH": ":0\r\n",
}

const clockTime = "*2\r\n$10\r\n1796000000\r\n$1\r\n0\r\n"

// bulk encodes text as a RESP bulk string.
func bulk(text string) string { return fmt.Sprintf("$%d\r\n%s\r\n", len(text), text) }

// TestHostileRedis checks that an invalid reply makes lockrun exit 69, because the holder of the
// lease is unknown, without running the job or crashing.
func TestHostileRedis(t *testing.T) {
	t.Parallel()
	fake := newFakeRedis(t)
	h := newHost(t, "redis://"+fake.Addr().String(), "").with("LOCKRUN_BACKEND_TIMEOUT=2s")
	for name, reply := range map[string]string{
		"a number": ":1\r\n", "a word": "+OK\r\n", "a map": "%1\r\n+a\r\n+b\r\n", "another protocol": "HTTP/1.1 400 Bad Request\r\n\r\n",
		"not a document": bulk("x"), "another key's document": bulk("v\n" + `{"lockrun":1,"key":"other"}`),
		"a later format version": bulk("v\n" + `{"lockrun":9,"key":"k"}`), "invalid JSON": bulk("v\n{"),
	} {
		h.sub(name, func(h *host) {
			fake.set(reply)
			h.lockrun(69, "--key", "k", "--", "echo", "started").wantsMessage("lockrun: ", "cannot take the lease on redis://").checkMemory()
		})
	}
}

// checkSanitized checks that text has no control characters and no forged line.
func checkSanitized(t *testing.T, what, text string) {
	t.Helper()
	for _, r := range text {
		if r != '\n' && (unicode.IsControl(r) || unicode.Is(unicode.Cf, r)) {
			t.Errorf("%s has %U: %q", what, r, text)
			return
		}
	}
	for line := range strings.Lines(text) {
		if strings.HasPrefix(line, "forged") {
			t.Errorf("%s has a forged line: %q", what, text)
		}
	}
}

// TestControlCharactersInStore checks that lockrun sanitises line breaks, escape sequences and
// bidirectional marks that another program wrote to the store.
func TestControlCharactersInStore(t *testing.T) {
	t.Parallel()
	s := testserver.StartRedis(t, testserver.RedisConfig{})
	h := newHost(t, s.URL(), "")
	c := h.hold("job", 0, "--ttl", "60s", "--heartbeat", "1s")
	names, _ := s.Must("KEYS", "*k/job").([]any)
	if len(names) != 1 {
		t.Fatalf("the lease's Redis keys are %q, want exactly one", names)
	}
	name := names[0].(string)
	document := func() string { text, _ := s.Must("GET", name).(string); return text }
	h.lockrun(0, "pause", "other", "--reason", "harmless")
	_, who, _ := strings.Cut(document(), `"holder":"`)
	holder, _, _ := strings.Cut(who, `"`)
	// Prepending "x" changes the version, which makes the run's next heartbeat reread the document.
	evil := "x" + strings.ReplaceAll(document(), `"`+holder+`"`, `"x\u001b[2J\u001b]0;t\u0007\nforged: line\r\u009b31m\u202e\u007f"`)
	if s.Must("SET", name, evil); holder == "" {
		t.Fatalf("the document has no holder: %q", evil)
	}
	for _, args := range [][]string{{"status"}, {"status", "--json"}, {"status", "job"}, {"history"}, {"history", "--json"}, {"doctor"}, {"doctor", "--json"}} {
		r := h.start(args...)
		<-r.done
		checkSanitized(t, strings.Join(args, " "), r.stdout()+r.stderr())
	}
	for _, format := range []string{"text", "json"} {
		skipped := h.lockrun(75, "-v", "--log-format", format, "--key", "job", "--result-file", h.file("result"), "--", "true")
		checkSanitized(t, "a skip as "+format, skipped.wantsMessage("", "forged").stderr())
		waiter := h.start("-v", "--log-format", format, "--key", "job", "--wait", "1h", "--", "true")
		h.await("the second run waits", func() bool { return strings.HasSuffix(waiter.stderr(), "\n") })
		waiter.wantsMessage("", "waiting", "forged").signal(syscall.SIGTERM)
		checkSanitized(t, "a wait as "+format, waiter.wants(143).stderr())
		checkSanitized(t, "the result file", h.read(h.file("result")))
	}
	r := h.lockrun(0, "-v", "unlock", "--force", "job")
	checkSanitized(t, "unlock", r.stderr())
	c.wants(79)
	for _, args := range [][]string{{"history"}, {"history", "--json"}, {"metrics"}} {
		checkSanitized(t, args[0], h.lockrun(0, args...).stdout())
	}
}

// TestSecretsInProc checks that a password from an environment variable appears in no command line,
// and in no environment except lockrun's own.
func TestSecretsInProc(t *testing.T) {
	t.Parallel()
	const secret = "s3cr3t-of-this-test"
	s := testserver.StartRedis(t, testserver.RedisConfig{Password: secret})
	h := newHost(t, s.URL(), secret).with("LOCKRUN_PING=http://u:" + secret + "@127.0.0.1:1/")
	c := h.hold("k", 0, "--hook-timeout", "10s", "--hook", "started=touch hooked; until test -e k.go; do sleep 0.1; done")
	h.await("the hook runs", func() bool { _, err := os.Stat(h.file("hooked")); return err == nil })
	h.await("the guard no longer shares lockrun's memory", func() bool {
		return slices.ContainsFunc(processTree(c.cmd.Process.Pid), func(pid int) bool { return procFile(pid, "cmdline") == "job-guard\x00" })
	})
	all := processTree(c.cmd.Process.Pid)
	if len(all) < 5 {
		t.Errorf("found only %v of lockrun, guard, job, helper and hook", all)
	}
	for _, pid := range all {
		line, env := procFile(pid, "cmdline"), procFile(pid, "environ")
		if strings.Contains(line, secret) {
			t.Errorf("the password is in the command line %q", line)
		}
		if has := strings.Contains(env, secret); has != (pid == all[0]) {
			t.Errorf("the password is in the environment of %q: %v, want true only for lockrun itself", line, has)
		}
	}
	c.release().wants(0)
}

// processTree returns pid followed by the PIDs of its descendants.
func processTree(pid int) []int {
	all := []int{pid}
	lists, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", pid))
	for _, list := range lists {
		text, _ := os.ReadFile(list)
		for word := range strings.FieldsSeq(string(text)) {
			child, _ := strconv.Atoi(word)
			all = append(all, processTree(child)...)
		}
	}
	return all
}

// endlessServer starts an HTTP server whose responses start with head and never end.
func endlessServer(t *testing.T, head string) *httptest.Server {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, err := io.WriteString(w, head)
		for filler := strings.Repeat(`"aaaaaaaaaaaaaaaa",`, 4<<10); err == nil; {
			_, err = io.WriteString(w, filler)
		}
	}))
	t.Cleanup(s.Close)
	return s
}

// TestEndlessHTTPResponses checks that lockrun limits how much it reads from a ping server or from
// Firestore.
func TestEndlessHTTPResponses(t *testing.T) {
	t.Parallel()
	s := endlessServer(t, `[{"found":[`)
	h := newHost(t, "sqlite://"+filepath.Join(t.TempDir(), "store.db"), "")
	h.lockrun(0, "--key", "k", "--ping", s.URL, "--hook-timeout", "20s", "--", "true").checkMemory()
	h = h.at("firestore://project/lockrun").with("FIRESTORE_EMULATOR_HOST="+strings.TrimPrefix(s.URL, "http://"), "LOCKRUN_BACKEND_TIMEOUT=8s")
	h.lockrun(69, "--key", "k", "--", "echo", "started").wantsMessage("lockrun: ", "cannot take the lease on firestore://").checkMemory()
}

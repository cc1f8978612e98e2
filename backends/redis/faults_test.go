package redis_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/quorum"
	"github.com/lockrun/lockrun/backends/redis"
	"github.com/lockrun/lockrun/internal/testserver"
	"github.com/lockrun/lockrun/lease"
)

const silence = "does not answer in time"

// wrong wants an unknown answer that says all of this in one line, and soon after the time is up.
func wrong(t *testing.T, permanent bool, f func(ctx context.Context) error, words ...string) {
	t.Helper()
	patience := 10 * time.Second
	if slices.Contains(words, silence) {
		patience = time.Second
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	err := f(ctx)
	if end, _ := ctx.Deadline(); time.Since(end) > 500*time.Millisecond {
		t.Errorf("it returns %v late", time.Since(end))
	}
	if err == nil || backends.Positive(err) || errors.Is(err, backends.ErrConflict) || backends.IsPermanent(err) != permanent || strings.Contains(err.Error(), "\n") {
		t.Errorf("%v; permanent %v", err, backends.IsPermanent(err))
		return
	}
	for _, word := range words {
		if !strings.Contains(err.Error(), word) {
			t.Errorf("%q is not in %q", word, err)
		}
	}
}

// CON-01 and CON-05
func TestNoAnswer(t *testing.T) {
	t.Parallel()
	certs := testserver.NewCerts(t)
	plain := testserver.StartRedis(t, testserver.RedisConfig{})
	locked := testserver.StartRedis(t, testserver.RedisConfig{Password: "right"})
	secured := testserver.StartRedis(t, testserver.RedisConfig{TLS: certs})
	frozen := testserver.StartRedis(t, testserver.RedisConfig{})
	frozen.Freeze()
	replica := testserver.StartRedis(t, testserver.RedisConfig{Args: []string{"--replicaof", "127.0.0.1 1"}})
	plain.Must("HSET", "lockrun:k/hash", "a", "b")
	plain.Must("SET", "lockrun:k/text", "x")
	plain.Must("ACL", "SETUSER", "weak", "on", ">pw", "~*", "&*", "+@all", "-zadd")
	for _, c := range []struct {
		name, url string
		permanent bool
		words     []string
	}{
		{"frozen", frozen.URL(), false, []string{frozen.Addr(), silence}},
		{"refused", "redis://127.0.0.1:1", false, []string{"127.0.0.1:1", "connection refused", "running"}},
		{"no such host", "redis://no-such-host.invalid", false, []string{"cannot look up no-such-host.invalid"}},
		{"no such socket", "redis:///?socket=/none/redis.sock", false, []string{"/none/redis.sock", "no such file"}},
		{"TLS against plain", "rediss://" + plain.Addr(), false, []string{plain.Addr(), silence, "TLS"}},
		{"plain against TLS", "redis://" + secured.Addr(), false, []string{secured.Addr(), "TLS"}},
		{"unknown authority", "rediss://" + secured.Addr(), true, []string{"ca=FILE"}},
		{"no password", "redis://" + locked.Addr(), true, []string{"NOAUTH", "password_file"}},
		{"wrong password", "redis://:wr0ng@" + locked.Addr(), true, []string{"WRONGPASS", "check user and password"}},
		{"wrong database", plain.URL() + "/99", true, []string{"DB index is out of range", "correct the number"}},
		{"no right", "redis://weak:pw@" + plain.Addr(), true, []string{"docs/backends/redis.md"}},
		{"replica", replica.URL(), false, []string{"READONLY", "name the master"}},
		{"sentinel that is none", "redis+sentinel://" + plain.Addr() + "/lk", true, []string{"unknown command", "check host and port"}},
		{"too few replicas", plain.URL() + "?wait_replicas=1", false, []string{"only 0 of 1 replicas", "wait_replicas"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			s := open(t, c.url)
			wrong(t, c.permanent, func(ctx context.Context) error {
				name := "k/" + strings.ReplaceAll(c.name, " ", "-")
				if _, _, err := s.Load(ctx, name); err != nil {
					return err
				}
				_, _, err := s.Swap(ctx, name, "", nil)
				return err
			}, c.words...)
		})
	}
	for _, name := range []string{"k/hash"} {
		wrong(t, true, func(ctx context.Context) error { _, _, err := open(t, plain.URL()).Load(ctx, name); return err }, "another program", "prefix")
	}
}

// Every method returns soon after its context has ended, in whichever phase it is.
func TestInterrupted(t *testing.T) {
	silent, err := net.Listen("tcp", "127.0.0.1:0") // takes connections, and says nothing
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	server := testserver.StartRedis(t, testserver.RedisConfig{})
	warm, watching := open(t, server.URL()), open(t, server.URL())
	it, _, err := warm.Swap(t.Context(), "k/x", "", nil)
	if err != nil {
		t.Fatal(err)
	}
	server.Freeze()
	load := func(s backends.Store) func(context.Context) error {
		return func(ctx context.Context) error { _, _, err := s.Load(ctx, "k/x"); return err }
	}
	for name, f := range map[string]func(context.Context) error{
		"login":    load(open(t, "redis://:pw@"+silent.Addr().String())),
		"TLS":      load(open(t, "rediss://"+silent.Addr().String())),
		"answer":   load(warm),
		"sentinel": load(open(t, "redis+sentinel://"+silent.Addr().String()+"/lk")),
		"cluster":  load(open(t, "redis+cluster://"+silent.Addr().String())),
		"quorum":   load(openQuorum(t, silent.Addr().String(), server.Addr(), "127.0.0.1:1")),
		"watch":    func(ctx context.Context) error { return watching.(backends.Watcher).Watch(ctx, "k/x", it.Version) },
	} {
		ctx, cancel := context.WithCancel(t.Context())
		var ended time.Time
		time.AfterFunc(50*time.Millisecond, func() { ended = time.Now(); cancel() })
		if err := f(ctx); err == nil || time.Since(ended) > 100*time.Millisecond {
			t.Errorf("%s: %v after %v", name, err, time.Since(ended))
		}
	}
}

func openQuorum(t testing.TB, hosts ...string) backends.Store {
	t.Helper()
	u, err := backends.ParseURL("redis+quorum://" + strings.Join(hosts, ","))
	if err != nil {
		t.Fatal(err)
	}
	s, err := quorum.Of(redis.Open)(u, backends.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	return s
}

func request(key string) backends.Request {
	return backends.Request{Key: key, Owner: fmt.Sprintf("%032x", rand.Uint64()), Holder: "h", Host: "h", PID: 1, TTL: time.Minute, Slots: 1}
}

func acquire(t *testing.T, b backends.Backend, key string) backends.Lease {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
	defer cancel()
	r := request(key)
	var l backends.Lease
	err := backends.UntilAnswered(ctx, func() (err error) { // replicas that have just started may acknowledge nothing for a second
		l, err = b.Acquire(ctx, r)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// beat renews as a heartbeat does, until that is answered.
func beat(t *testing.T, l backends.Lease) error {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	return backends.UntilAnswered(ctx, func() error {
		one, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		return l.Renew(one, time.Hour)
	})
}

// CON-02 and CON-07: a lost answer, and connections that were closed while they idled.
func TestBadNetwork(t *testing.T) {
	t.Parallel()
	server := testserver.StartRedis(t, testserver.RedisConfig{})
	proxy := testserver.StartProxy(t, server.Addr())
	b := lease.New(open(t, "redis://"+proxy.Addr()), backends.Options{})
	if _, err := b.Now(t.Context()); err != nil {
		t.Fatal(err)
	}
	lost := proxy.LoseReply("EVAL", testserver.CloseIt)
	l := acquire(t, b, "k")
	if !lost() {
		t.Error("no answer was lost")
	}
	proxy.HangUp()
	if err := l.Renew(t.Context(), time.Minute); err != nil {
		t.Error(err)
	}
	server.RestartEmpty()
	if err := beat(t, l); err != backends.ErrLost {
		t.Errorf("after the server has lost its data: %v", err)
	}
	if again := acquire(t, b, "k"); again.Grant().Token <= l.Grant().Token {
		t.Errorf("token %d after %d", again.Grant().Token, l.Grant().Token)
	}
}

// FOV-05: a server that is full, or cannot save.
func TestFullServer(t *testing.T) {
	t.Parallel()
	server := testserver.StartRedis(t, testserver.RedisConfig{})
	s := open(t, server.URL())
	write := func(ctx context.Context) error { _, _, err := s.Swap(ctx, "k/x", "", nil); return err }
	server.Must("CONFIG", "SET", "maxmemory", "500kb") // less than an empty server takes
	wrong(t, false, write, "OOM", "raise maxmemory")
	server.Must("CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
	var failed []string
	for _, c := range s.(backends.Doctor).Doctor(t.Context()) {
		if !c.OK && c.Remedy != "" {
			failed = append(failed, c.Check)
		}
	}
	if !slices.Equal(failed, []string{"eviction"}) {
		t.Errorf("doctor finds fault with %v", failed)
	}
	server.Must("CONFIG", "SET", "maxmemory", "0")
	server.Must("CONFIG", "SET", "save", "3600 1")
	dir := fmt.Sprint(server.Must("CONFIG", "GET", "dir").([]any)[1])
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	server.Do("BGSAVE")
	for info := map[string]string{}; info["rdb_last_bgsave_status"] != "err"; time.Sleep(5 * time.Millisecond) {
		info, _ = server.Info("persistence")
	}
	wrong(t, false, write, "MISCONF", "cannot save")
}

// A waiting run keeps its connections.
func TestWaitersShareNothing(t *testing.T) {
	t.Parallel()
	server := testserver.StartRedis(t, testserver.RedisConfig{})
	holder := lease.New(open(t, server.URL()), backends.Options{})
	l := acquire(t, holder, "k")
	var all sync.WaitGroup
	for range 50 {
		b := lease.New(open(t, server.URL()), backends.Options{})
		all.Go(func() {
			r := request("k")
			for {
				if err := b.(backends.Waiter).Wait(t.Context(), r); err != nil {
					t.Error(err)
					return
				}
				if l, err := b.Acquire(t.Context(), r); err == nil {
					if err := l.Release(t.Context(), backends.End{Outcome: backends.Succeeded}); err != nil {
						t.Error(err)
					}
					return
				}
			}
		})
	}
	waiting := func() int { s, _ := holder.Status(t.Context(), "k"); return *s[0].Waiters }
	for waiting() < 50 {
		time.Sleep(5 * time.Millisecond)
	}
	before, _ := server.Info("stats")
	began := time.Now()
	if err := l.Release(t.Context(), backends.End{Outcome: backends.Succeeded}); err != nil {
		t.Fatal(err)
	}
	all.Wait()
	after, _ := server.Info("stats")
	t.Logf("50 waiters ran in %v; %s connections and %s commands before, %s and %s after", time.Since(began),
		before["total_connections_received"], before["total_commands_processed"], after["total_connections_received"], after["total_commands_processed"])
	if n, _ := strconv.Atoi(after["total_connections_received"]); n > 160 { // each has one for requests and one that listens
		t.Errorf("50 waiters made %d connections", n)
	}
}

// everywhere tells whether so many replicas have all that the master has.
func everywhere(master *testserver.Redis, replicas int) bool {
	info, err := master.Info("replication")
	for i := range replicas {
		if err != nil || !strings.Contains(info[fmt.Sprintf("slave%d", i)], "offset="+info["master_repl_offset"]+",") {
			return false
		}
	}
	return true
}

// FOV-01: the lease outlives a failover that closes no connection, and one by a kill.
func TestSentinelFailover(t *testing.T) {
	t.Parallel()
	s := testserver.StartSentinels(t, testserver.SentinelConfig{Redis: testserver.RedisConfig{Password: "pw"}, Password: "other"})
	file := filepath.Join(t.TempDir(), "pass")
	if err := os.WriteFile(file, []byte("other\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	store := open(t, s.URL()+"?wait_replicas=1&sentinel_password_file="+file)
	l := acquire(t, lease.New(store, backends.Options{}), "k")
	for i, change := range []func(){func() { s.Failover() }, func() { old := s.Master(); old.Kill(); s.Replaced(old) }} {
		for !everywhere(s.Master(), 2-i) { // else the new master may be one that has not seen the lease
			time.Sleep(5 * time.Millisecond)
		}
		change()
		if err := beat(t, l); err != nil {
			t.Errorf("Renew after change %d: %v", i, err)
		}
	}
	s.Sentinels[0].Freeze()
	acquire(t, lease.New(open(t, s.URL()+"?sentinel_password_file="+file), backends.Options{}), "k2")
	wrong(t, true, func(ctx context.Context) error { _, _, err := open(t, s.URL()).Load(ctx, "k/x"); return err }, "NOAUTH", "sentinel_password_file")
}

// A cluster: keys on all servers, and a failover.
func TestCluster(t *testing.T) {
	t.Parallel()
	c := testserver.StartCluster(t, testserver.RedisConfig{})
	b := lease.New(open(t, "redis+cluster://"+c.Nodes[0].Addr()+","+c.Nodes[1].Addr()), backends.Options{})
	held := map[string]backends.Lease{}
	for _, key := range []string{"{k", "k}", "{}", "{a}{b}", "ключ", "a/b", "..", "x1", "x2", "x3"} {
		held[key] = acquire(t, b, key)
	}
	if all, err := b.Status(t.Context()); err != nil || len(all) != len(held) {
		t.Errorf("Status = %+v, %v", all, err)
	}

	c.Failover("{00}")
	for key, l := range held {
		if err := beat(t, l); err != nil {
			t.Errorf("%s: %v", key, err)
		}
	}
	if old := c.MasterOf("{00}"); old != c.Nodes[0] && old != c.Nodes[1] {
		old.Kill()
	}
	for key, l := range held {
		if err := beat(t, l); err != nil {
			t.Errorf("%s: %v", key, err)
		}
	}
}

// FOV-03: a majority of three servers.
func TestQuorum(t *testing.T) {
	t.Parallel()
	q := testserver.StartQuorum(t, 3, testserver.RedisConfig{})
	var hosts []string
	for _, r := range q.Servers {
		hosts = append(hosts, r.Addr())
	}
	b := lease.New(openQuorum(t, hosts...), backends.Options{})
	l := acquire(t, b, "k")
	for _, r := range q.Servers {
		r.RestartEmpty()
		if err := beat(t, l); err != nil {
			t.Errorf("Renew: %v", err)
		}
	}
	q.Servers[0].Freeze()
	began := time.Now()
	b2 := lease.New(openQuorum(t, hosts...), backends.Options{})
	if err := acquire(t, b2, "k2").Release(t.Context(), backends.End{Outcome: backends.Succeeded}); err != nil {
		t.Error(err)
	}
	took := time.Since(began)
	if t.Logf("a run with one server frozen takes %v", took); took > 1500*time.Millisecond {
		t.Errorf("a run with one server frozen takes %v", took)
	}
	q.Servers[1].Kill()
	wrong(t, false, func(ctx context.Context) error { return l.Renew(ctx, time.Minute) }, "only 1 of 3 servers answer")
}

// The rights that the documentation lists are enough, and a reader needs no right to write.
func TestRights(t *testing.T) {
	t.Parallel()
	server := testserver.StartRedis(t, testserver.RedisConfig{})
	text, err := os.ReadFile("../../docs/backends/redis.md")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(strings.ReplaceAll(string(text), "\\\n", "")) {
		if strings.Contains(line, "ACL SETUSER") {
			server.Must(strings.Fields(line)...)
		}
	}
	s := open(t, "redis://lockrun:PASSWORD@"+server.Addr()+"/1")
	b := lease.New(s, backends.Options{})
	l := acquire(t, b, "k")
	woken := make(chan error)
	go func() { woken <- b.(backends.Waiter).Wait(t.Context(), request("k")) }()
	for all, _ := b.Status(t.Context(), "k"); *all[0].Waiters == 0; all, _ = b.Status(t.Context(), "k") {
		time.Sleep(time.Millisecond)
	}
	if err := errors.Join(l.Release(t.Context(), backends.End{Outcome: backends.Succeeded}), <-woken); err != nil {
		t.Error(err)
	}
	for _, c := range s.(backends.Doctor).Doctor(t.Context()) {
		if !c.OK {
			t.Errorf("%+v", c)
		}
	}
	u, err := backends.ParseURL("redis://lockrun-reader:PASSWORD@" + server.Addr() + "/1")
	if err != nil {
		t.Fatal(err)
	}
	reader, err := lease.Over(redis.Open)(t.Context(), u, backends.Options{ReadOnly: true})
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	if all, err := reader.Status(t.Context()); err != nil || len(all) != 1 {
		t.Errorf("Status = %+v, %v", all, err)
	}
	if all, err := reader.History(t.Context(), backends.Query{}); err != nil || len(all) != 1 {
		t.Errorf("History = %+v, %v", all, err)
	}
}

package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
)

// server is a store server that is private to one trial, so that the trial can inject faults. It
// keeps its data across restarts.
type server struct {
	url string // without the password

	argv    []string
	dir     string
	isReady func() bool
	process *exec.Cmd

	refuseWrites, acceptWrites func()
	setPassword                func(password string) // also closes existing connections
}

const firstPassword = "first"

// lastPort gives each server a unique port, because all hosts share the sandbox's loopback
// interface.
var lastPort atomic.Int32

func (t *trial) newServer() (s *server, port string) {
	port = fmt.Sprint(6400 + lastPort.Add(1))
	s = &server{dir: filepath.Join(scratchDir, t.id+"-server-"+port)}
	t.cleanups = append(t.cleanups, s.stop)

	return s, port
}

func (s *server) start() {
	log, err := os.OpenFile(s.dir+".out", os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	check(err)
	defer log.Close()

	s.process = exec.Command(s.argv[0], s.argv[1:]...)
	s.process.Stdout, s.process.Stderr = log, log
	check(s.process.Start())

	await(s.url+" is ready", s.isReady)
}

// stop sends SIGINT, because after SIGTERM PostgreSQL would wait for its clients to disconnect.
func (s *server) stop() {
	_ = s.process.Process.Signal(syscall.SIGINT) // the server may already have stopped
	_ = s.process.Wait()
}

// startOwnRedis starts Redis with appendonly and noeviction, as the manual recommends.
func startOwnRedis(t *trial) *server {
	s, port := t.newServer()
	check(os.Mkdir(s.dir, 0o755))

	admin := func(command ...string) result {
		return try(append([]string{"redis-cli", "-e", "-p", port}, command...)...)
	}

	s.url = "redis://lockrun@127.0.0.1:" + port
	s.argv = []string{"redis-server", "--bind", "127.0.0.1", "--port", port, "--dir", s.dir, "--save", "", "--appendonly", "yes",
		"--maxmemory-policy", "noeviction", "--user", "lockrun", "on", ">" + firstPassword, "~*", "&*", "+@all"}
	s.isReady = func() bool { return admin("ping").output == "PONG\n" }

	s.refuseWrites = func() { admin("config", "set", "maxmemory", "1").must() }
	s.acceptWrites = func() { admin("config", "set", "maxmemory", "0").must() }
	s.setPassword = func(password string) {
		admin("acl", "setuser", "lockrun", "resetpass", ">"+password).must()
		admin("client", "kill", "user", "lockrun").must()
	}

	s.start()
	return s
}

// startOpenRedis starts a Redis without a password that pods can also reach.
func startOpenRedis(t *trial) *server {
	s, port := t.newServer()
	check(os.Mkdir(s.dir, 0o755))

	s.url = "redis://" + nodeAddress + ":" + port
	s.argv = []string{"redis-server", "--bind", nodeAddress, "--port", port, "--protected-mode", "no", "--dir", s.dir, "--appendonly", "yes"}
	s.isReady = func() bool { return try("redis-cli", "-u", s.url, "ping").output == "PONG\n" }

	s.start()
	return s
}

// wantReleased checks that key is free, and that its run is recorded as a success.
func (s *server) wantReleased(key string) {
	if status := try("lockrun", "status", "-b", s.url, key); status.code != 1 {
		fail("the key is not free: %s", status.output)
	}
	wantText(try("lockrun", "history", "-b", s.url, "--json", key).must(), `"outcome":"succeeded"`)
}

func asPostgres(program string, args ...string) []string {
	programs, _ := filepath.Glob("/usr/lib/postgresql/*/bin/" + program) // the pattern is valid
	if len(programs) == 0 {
		fail("the cache has no PostgreSQL; delete its bookworm directory and run again")
	}

	return append([]string{"setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups", "env", "-C", "/", programs[0]}, args...)
}

// emptyPostgres returns a data directory that each server copies, because initdb takes seconds.
var emptyPostgres = sync.OnceValue(func() string {
	dir := filepath.Join(scratchDir, "empty-postgres")
	try("install", "-d", "-o", "postgres", dir).must()
	try(asPostgres("initdb", "--no-sync", "--auth-local=trust", "--auth-host=scram-sha-256", dir)...).must()

	return dir
})

// fullDisk is SQL that makes every write fail with disk_full. Really filling the disk would soon
// stop the server.
const fullDisk = `
CREATE FUNCTION full_disk() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE disk_full; END';
CREATE TRIGGER full_disk BEFORE INSERT OR UPDATE ON locks FOR EACH ROW EXECUTE FUNCTION full_disk()`

func startOwnPostgres(t *trial) *server {
	s, port := t.newServer()
	try("cp", "-a", emptyPostgres(), s.dir).must()

	admin := func(statements string) result {
		return try(asPostgres("psql", "-h", s.dir, "-p", port, "-c", statements)...)
	}

	s.url = "postgres://lockrun@127.0.0.1:" + port + "/postgres?table=locks"
	s.argv = asPostgres("postgres", "-D", s.dir, "-k", s.dir, "-h", "127.0.0.1", "-p", port,
		"-c", "shared_buffers=16MB", "-c", "dynamic_shared_memory_type=mmap")
	s.isReady = func() bool { return admin("SELECT 1").code == 0 }

	s.refuseWrites = func() { admin(fullDisk).must() }
	s.acceptWrites = func() { admin("DROP FUNCTION full_disk CASCADE").must() }
	s.setPassword = func(password string) {
		admin("ALTER ROLE lockrun PASSWORD '" + password + "'").must()
		admin("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'lockrun'").must()
	}

	s.start()
	admin("CREATE ROLE lockrun LOGIN PASSWORD '" + firstPassword + "'; GRANT CREATE ON SCHEMA public TO lockrun").must()

	return s
}

package main

import (
	"errors"
	"os"
	"os/exec"
	"syscall"

	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

func stagePostgres(h *host, k kind) event {
	certs, query := h.setUpTLS(k)
	p := testserver.StartPostgres(h, testserver.PostgresConfig{TLS: certs})
	p.Exec("CREATE ROLE job LOGIN PASSWORD '" + oldSecret + "'; GRANT CREATE ON SCHEMA public TO job")
	h.useWithPassword(p.URLFor("job", "") + query)

	readOnly := func(value string) {
		p.Exec("ALTER SYSTEM SET default_transaction_read_only = " + value)
		p.Exec("SELECT pg_reload_conf()")
	}
	change := func() {
		p.Exec("ALTER ROLE job PASSWORD '" + newSecret + "'")
		p.Exec("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'job'")
	}

	return map[kind]event{
		restart:     {begin: p.Kill, end: p.Restart},
		password:    {begin: change, end: h.takeNewPassword},
		certificate: h.rotateCA(func() { p.CopyKey(certs); p.Restart() }),
		writes:      {begin: func() { readOnly("on") }, end: func() { readOnly("off") }},
	}[k]
}

func stageMariaDB(h *host, k kind) event {
	certs, query := h.setUpTLS(k)
	m := testserver.StartMariaDB(h, testserver.MariaDBConfig{TLS: certs})
	m.Exec("CREATE USER job IDENTIFIED BY '" + oldSecret + "'")
	m.Exec("GRANT ALL ON " + testserver.Database + ".* TO job")
	h.useWithPassword(m.URLFor("job", "") + query)

	change := func() {
		m.Exec("ALTER USER job IDENTIFIED BY '" + newSecret + "'")
		m.Exec("KILL USER job")
	}

	return map[kind]event{
		restart:     {begin: m.Kill, end: m.Restart},
		password:    {begin: change, end: h.takeNewPassword},
		certificate: h.rotateCA(m.Restart),
		writes:      {begin: func() { m.Exec("SET GLOBAL read_only = 1") }, end: func() { m.Exec("SET GLOBAL read_only = 0") }},
	}[k]
}

// stageRedis puts the password in the config file's URL instead of a password file.
func stageRedis(h *host, k kind) event {
	certs, query := h.setUpTLS(k)
	user := []string{"--user", "job", "on", ">" + oldSecret, "~*", "&*", "+@all"}
	r := testserver.StartRedis(h, testserver.RedisConfig{Persist: true, TLS: certs, Args: user})

	use := func(password string) { h.use("redis://job:" + password + "@" + r.Addr() + query) }
	use(oldSecret)

	change := func() {
		r.Must("ACL", "SETUSER", "job", "resetpass", ">"+newSecret)
		r.Must("CLIENT", "KILL", "USER", "job")
	}
	maxMemory := func(bytes string) { r.Must("CONFIG", "SET", "maxmemory", bytes) }

	return map[kind]event{
		restart:     {begin: r.Kill, end: r.Restart},
		password:    {begin: change, end: func() { use(newSecret) }},
		certificate: h.rotateCA(r.Restart),
		writes:      {begin: func() { maxMemory("1") }, end: func() { maxMemory("0") }},
	}[k]
}

// stageSQLite puts the database on a small tmpfs, which the event fills.
func stageSQLite(h *host, _ kind) event {
	disk := h.path("disk")
	h.must(os.Mkdir(disk, 0o755))
	if out, err := exec.Command("mount", "-t", "tmpfs", "-o", "size=16m", "tmpfs", disk).CombinedOutput(); err != nil {
		h.Skipf("cannot mount a file system: %s", out)
	}
	h.Cleanup(func() { _ = exec.Command("umount", "-l", disk).Run() })
	h.use("sqlite://" + disk + "/lockrun.db")

	fill := func() {
		if err := os.WriteFile(disk+"/ballast", make([]byte, 16<<20), 0o600); !errors.Is(err, syscall.ENOSPC) {
			h.Fatalf("filling the disk: %v", err)
		}
	}

	return event{begin: fill, end: func() { h.must(os.Remove(disk + "/ballast")) }}
}

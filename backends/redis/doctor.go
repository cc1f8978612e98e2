package redis

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/lockrun/lockrun/backends"
)

// Scope implements [backends.Scoped].
func (s *Store) Scope(context.Context) (string, error) {
	servers := strings.Join(s.guides, ",")

	switch s.kind {
	case "cluster":
		return fmt.Sprintf("cluster of %s, prefix %q", servers, s.prefix), nil
	case "sentinel":
		return fmt.Sprintf("master %q of the Sentinels %s, database %d, prefix %q", s.service, servers, s.login.db, s.prefix), nil
	}

	return fmt.Sprintf("server %s, database %d, prefix %q", servers, s.login.db, s.prefix), nil
}

// Doctor implements [backends.Doctor]. It tests writes on each master, and checks for settings that
// could make a master lose leases.
func (s *Store) Doctor(ctx context.Context) []backends.Check {
	addrs := make([]string, len(s.tags))
	err := backends.Each(len(s.tags), func(i int) (err error) {
		addrs[i], err = s.master(ctx, s.tags[i])
		return err
	})
	if err != nil {
		return s.unreachable(err)
	}

	found := make([][]backends.Check, len(addrs))
	_ = backends.Each(len(addrs), func(i int) error {
		if slices.Index(addrs, addrs[i]) == i {
			e := &exam{store: s, addr: addrs[i], tag: s.tags[i]}
			found[i] = e.run(ctx)
		}
		return nil
	})

	return slices.Concat(found...)
}

// unreachable returns the findings for a server that cannot be examined.
func (s *Store) unreachable(err error) []backends.Check {
	return []backends.Check{
		backends.Checked(s, "reach", "", err),
		{Backend: s.name, Check: "server", Cause: "not checked", Remedy: "run lockrun doctor again when the server is available"},
	}
}

// checker runs Doctor's checks on one master.
type exam struct {
	store     *Store
	addr, tag string
	info      map[string]string
	found     []backends.Check
}

func (e *exam) run(ctx context.Context) []backends.Check {
	if err := e.checkRights(ctx); err != nil {
		return e.store.unreachable(e.store.explain(ctx, e.addr, err))
	}

	if e.readInfo(ctx) {
		e.checkVersion()
		e.checkRole()
		e.checkMemory()
		e.checkPersistence()
		e.checkReplicas()
	}

	e.checkScheme(ctx)
	e.checkWrite(ctx)

	return e.found
}

// add records a finding. If fine is set, the remedy is omitted. A finding that is ok but not fine
// passes, with the remedy as advice.
func (e *exam) add(check string, ok, fine bool, cause, remedy string) {
	if fine {
		remedy = ""
	}

	e.found = append(e.found, backends.Check{Backend: e.store.name, Check: check, OK: ok, Cause: e.addr + ": " + cause, Remedy: remedy})
}

func (e *exam) checkRights(ctx context.Context) error {
	gaps, err := e.store.probeACL(ctx, e.addr, false)
	if err != nil {
		return err
	}

	cause := "the server allows every command that a run needs"
	switch {
	case gaps.needed != nil:
		cause = "the user lacks Redis permissions that every run needs"
	case slices.Contains(gaps.useful, "+asking"):
		cause = "the user lacks permission for the ASKING command, so jobs may be stopped while the cluster is resharded"
	case gaps.useful != nil:
		cause = "the user lacks Pub/Sub permissions, so waiting runs are not notified when a lock is released and must poll"
	}

	missing := gaps.rules()
	e.add("rights", gaps.needed == nil, len(missing) == 0, cause, e.store.grant(missing))

	if gaps.someKeys {
		return e.checkSharedKeys(ctx)
	}
	return nil
}

// checkSharedKeys checks a user whose ACL covers only some keys. The store does not know the job's
// key, so the doctor command itself checks that the user can read that key.
func (e *exam) checkSharedKeys(ctx context.Context) error {
	keys, err := e.store.deniedSharedKeys(ctx, e.addr, e.tag)
	if err != nil {
		return err
	}

	cause := "the user can access only some jobs' keys; doctor --key checks that it can read a particular key"
	if keys != nil {
		cause = "the user lacks access to Redis keys that all jobs share: " + strings.Join(keys, ", ")
	}

	e.add("keys", keys == nil, keys == nil, cause, e.store.keysRemedy())
	return nil
}

func (e *exam) checkWrite(ctx context.Context) {
	name := "doctor/" + rand.Text()
	for e.store.tag(name) != e.tag {
		name = "doctor/" + rand.Text()
	}

	err := backends.ProbeWrites(ctx, e.store, name)
	if deniedKey(err) {
		e.add("write", true, true, "not checked, because the user cannot access the test key", "")
		return
	}
	if err == nil && e.store.replicas > 0 {
		err = e.awaitReplicas(ctx)
	}

	e.found = append(e.found, backends.Checked(e.store, "write", e.addr+": documents can be written", err))
}

func (e *exam) awaitReplicas(ctx context.Context) error {
	got, err := e.store.do(ctx, e.tag, e.store.waitCommand())
	if err != nil {
		return err
	}

	return e.store.confirmed(got[0])
}

// checkScheme warns about keys that were created with the other URL scheme; see Store.twin.
func (e *exam) checkScheme(ctx context.Context) {
	tags := clusterTags()
	if e.store.kind == "cluster" {
		tags = []string{""}
	}

	var commands [][]any
	for _, tag := range tags {
		commands = append(commands, []any{"ZRANGEBYLEX", e.store.index(tag), "[k/", "(k0", "LIMIT", 0, 1})
	}

	answers, _ := e.store.servers.send(ctx, e.addr, commands...)
	for _, answer := range answers {
		if names, _ := answer.([]any); len(names) > 0 {
			e.add("scheme", true, false, "the server also has locks created with the URL scheme "+e.store.otherScheme()+", which is incompatible with this URL's scheme",
				"use the same URL scheme on all hosts")
			return
		}
	}
}

// readInfo fills in the info field, and reports whether INFO succeeded. A failure is only a
// warning, because jobs do not need INFO.
func (e *exam) readInfo(ctx context.Context) bool {
	got, err := e.store.servers.ask(ctx, e.addr, []any{"INFO"})
	if err != nil {
		e.add("server", true, false, "version, memory, persistence and replicas were not checked, since INFO failed",
			"grant the user +info")
		return false
	}

	e.info = map[string]string{}
	for line := range strings.Lines(fmt.Sprint(got[0])) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), ":")
		e.info[name] = value
	}

	return true
}

// shows reports whether INFO includes field, and otherwise records the named check as skipped.
// Managed services hide some fields.
func (e *exam) shows(check, field string) bool {
	if e.info[field] == "" {
		e.add(check, true, true, "not checked, because the server does not report "+field, "")
	}

	return e.info[field] != ""
}

func (e *exam) number(field string) int64 {
	n, _ := strconv.ParseInt(e.info[field], 10, 64)
	return n
}

func (e *exam) checkVersion() {
	if !e.shows("version", "redis_version") {
		return
	}

	var major, minor int
	version := cmp.Or(e.info["valkey_version"], e.info["redis_version"])
	_, _ = fmt.Sscanf(version, "%d.%d", &major, &minor)

	e.add("version", true, major > 6 || major == 6 && minor >= 2, version, "use Redis 6.2 or later")
}

func (e *exam) checkRole() {
	if e.shows("role", "role") {
		isMaster := e.info["role"] != "slave"
		e.add("role", isMaster, isMaster, "the server's role is "+e.info["role"], "point the URL at the master, or use redis+sentinel://")
	}
}

func (e *exam) checkMemory() {
	if e.shows("eviction", "maxmemory_policy") {
		policy := e.info["maxmemory_policy"]
		keeps := e.info["maxmemory"] == "0" || !strings.HasPrefix(policy, "allkeys-")
		e.add("eviction", keeps, keeps, "maxmemory-policy is "+policy,
			"set maxmemory-policy noeviction; otherwise a full server can evict the leases of running jobs")
	}

	limit := "maxmemory"
	if e.info[limit] == "0" {
		limit = "total_system_memory"
	}

	if e.shows("memory", limit) {
		used, most := float64(e.number("used_memory"))/(1<<20), float64(e.number(limit))/(1<<20)
		e.add("memory", true, used < 0.8*most, fmt.Sprintf("%.1f of %.1f MB are used (%s)", used, most, limit),
			"give the server more memory, or run lockrun prune: a full server cannot grant leases")
	}
}

func (e *exam) checkPersistence() {
	if !e.shows("persistence", "aof_enabled") {
		return
	}

	appendOnly, lastSave := e.info["aof_enabled"], e.info["rdb_last_bgsave_status"]
	saved := lastSave != "err" && e.info["aof_last_write_status"] != "err"

	e.add("persistence", saved, saved && appendOnly == "1", "appendonly is "+appendOnly+", and the status of the last save is "+lastSave,
		"set appendonly yes so that leases and records of successful runs survive a restart; if a save failed, check the disk")
}

func (e *exam) checkReplicas() {
	if !e.shows("replicas", "connected_slaves") {
		return
	}

	connected, wanted := int(e.number("connected_slaves")), e.store.replicas
	cause := fmt.Sprintf("%d connected, and wait_replicas is %d", connected, wanted)

	if wanted == 0 {
		e.add("replicas", true, connected == 0, cause, "add wait_replicas=1 to the URL; otherwise a failover loses writes that have not been replicated")
		return
	}

	e.add("replicas", connected >= wanted, connected >= wanted, cause, "check the replicas, or lower wait_replicas")
}

package redis

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/lockrun/lockrun/backends"
)

// Doctor implements backends.Doctor. It looks for what makes a server forget leases.
func (s *Store) Doctor(ctx context.Context) (found []backends.Check) {
	seen := map[string]bool{}
	for _, tag := range s.tags {
		addr, err := s.master(ctx, tag)
		var got []any
		if err == nil && !seen[addr] {
			got, err = s.do(ctx, tag, []any{"INFO"})
		}
		if err != nil {
			c := backends.Checked(s, "server", "", err)
			c.OK = refused(err, "NOPERM") // jobs do not need INFO
			return append(found, c)
		}
		if !seen[addr] {
			found = append(found, s.examine(addr, fmt.Sprint(got[0]))...)
		}
		seen[addr] = true
	}
	return found
}

// examine reads the answer of INFO.
func (s *Store) examine(addr, text string) (found []backends.Check) {
	info := map[string]string{}
	for line := range strings.Lines(text) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), ":")
		info[name] = value
	}
	add := func(check string, ok, fine bool, cause, remedy string) {
		if fine {
			remedy = ""
		}
		found = append(found, backends.Check{Backend: s.name, Check: check, OK: ok, Cause: addr + ": " + cause, Remedy: remedy})
	}
	keeps := info["maxmemory"] == "0" || !strings.HasPrefix(info["maxmemory_policy"], "allkeys-")
	add("eviction", keeps, keeps, "maxmemory-policy is "+info["maxmemory_policy"], "set maxmemory-policy noeviction: a full server drops leases while jobs run")
	saved := info["rdb_last_bgsave_status"] != "err" && info["aof_last_write_status"] != "err"
	add("persistence", saved, saved && info["aof_enabled"] == "1", "appendonly is "+info["aof_enabled"]+", and the status of the last save is "+info["rdb_last_bgsave_status"],
		"set appendonly yes, and check the disk if a save failed: a server that loses its data forgets leases and which runs succeeded")
	n, _ := strconv.Atoi(info["connected_slaves"])
	remedy := "check the replicas, or lower wait_replicas"
	if s.replicas == 0 {
		remedy = "add wait_replicas=1 to the URL: a failover forgets what no replica has yet"
	}
	add("replicas", n >= s.replicas, n >= s.replicas && (n == 0 || s.replicas > 0), fmt.Sprintf("%d are connected, and wait_replicas is %d", n, s.replicas), remedy)
	return found
}

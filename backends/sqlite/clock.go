package sqlite

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/lockrun/lockrun/internal/sys/boottime"
)

// The store's clock goes on while the host is suspended, and does not jump when somebody sets the wall clock. It is the time since
// the host was started, plus what the first user after that start added to make it the wall clock. All processes read that
// from this document, also those in containers.
//
// If the wall clock is set, the store follows as soon as nobody holds a lease that a process keeps alive. A paused virtual machine
// needs that, and a host that learns the time only after its start. Ticks do not wait for that; see TickTime in package lease.
const clockName = "clock"

// uptime reads the boot clock as it is outside of time namespaces, which shift it and keep the boot id. The id is "" if
// this process cannot read the same clock as the others.
func uptime() (bootID string, up time.Duration) {
	offset, known := namespaceOffset()
	if !known {
		return "", 0
	}
	return boottime.BootID(), boottime.Now() - offset
}

// read returns the store's time, and whether the clock is from this boot and agrees with the wall clock. Systems without a boot
// id use the wall clock.
func read(clock []byte) (now time.Time, right bool) {
	wall := time.Now().Round(0)
	bootID, up := uptime()

	boot, plus, _ := strings.Cut(string(clock), " ")
	n, err := strconv.ParseInt(plus, 10, 64)
	if bootID == "" || boot != bootID || err != nil {
		return wall, bootID == ""
	}

	now = time.Unix(0, n).Add(up)
	return now, now.Sub(wall).Abs() < time.Second
}

// now returns the store's time, after setting the clock if necessary.
func (s *Store) now(c *conn, clock []byte) (time.Time, error) {
	now, right := read(clock)
	if right || s.readOnly || !s.hasProofs() { // without proofs, nobody knows when it is safe to set it
		return now, nil
	}
	if _, err := c.query("BEGIN IMMEDIATE"); err != nil {
		return now, err
	}
	defer c.query("ROLLBACK") // which does nothing after a COMMIT
	if !s.anyHolder() {       // a process that locks its byte after this look will see the new clock when it writes its lease
		bootID, up := uptime()
		is := fmt.Appendf(nil, "%s %d", bootID, time.Now().UnixNano()-int64(up))
		if _, err := c.query(`INSERT INTO `+table+` VALUES (?,'',?) ON CONFLICT (name) DO UPDATE SET data=excluded.data WHERE data=?`, clockName, is, clock); err != nil {
			return now, err
		}
	}
	found, err := c.query(`SELECT name, version, data FROM `+table+` WHERE name=?`, clockName)
	if err == nil {
		_, err = c.query("COMMIT")
	}
	if len(found) > 0 {
		now, _ = read(found[0].Data)
	}
	return now, err
}

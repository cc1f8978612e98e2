package sqlite

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/lockrun/lockrun/internal/sys/boottime"
)

// clockName names the document that defines the store's clock. That clock is the time since boot
// plus an offset, so it keeps running during suspend and does not jump when the wall clock is set.
// The first process to use the store after a boot chooses the offset to match the wall clock. All
// processes, including those in containers, read the offset from this document.
//
// If the wall clock is set, the store adopts the new time as soon as no holder has a liveness lock.
// That is needed after a virtual machine has been paused, and on hosts that synchronise their clock
// only after booting. Ticks use the new time immediately; see TickTime in package lease.
const clockName = "clock"

// uptime returns the boot ID and the host's boot clock. It subtracts the offset of the process's
// time namespace, because a time namespace shifts the clock without changing the boot ID. bootID is
// "" if this process cannot determine the host's boot clock.
func uptime() (bootID string, up time.Duration) {
	offset, known := namespaceOffset()
	if !known {
		return "", 0
	}
	return boottime.BootID(), boottime.Now() - offset
}

// readClock computes the store's time from the clock document. accurate reports whether the
// document is from this boot and agrees with the wall clock. Systems without a boot ID use the wall
// clock.
func readClock(clock []byte) (now time.Time, accurate bool) {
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

// now returns the store's time, first resetting the store's clock if that is necessary and safe.
func (s *Store) now(c *conn, clock []byte) (time.Time, error) {
	now, accurate := readClock(clock)
	if accurate || s.readOnly || !s.hasProofs() { // a safe reset requires liveness proofs
		return now, nil
	}
	if _, err := c.query("BEGIN IMMEDIATE"); err != nil {
		return now, err
	}
	defer c.query("ROLLBACK") // no effect after COMMIT
	// A process that takes its liveness lock after this check sees the new clock when it writes its
	// lease.
	if !s.anyHolder() {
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
		now, _ = readClock(found[0].Data)
	}
	return now, err
}

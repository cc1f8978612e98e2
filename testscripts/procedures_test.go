package testscripts

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/compat/releases"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/internal/testkit/tier"
)

// These tests follow the manual's multi-step procedures on a recipeFleet, taking the commands from
// the manual.

func currentBinary() string { return filepath.Join(binDir, "lockrun") }

func prodConfig(url string) string {
	return "[backends.prod]\nurl = '" + url + "'\npassword_file = '/etc/lockrun/db.pass'\n"
}

func startFleetRedis(t *testing.T) (server *testserver.Redis, config string) {
	server = testserver.StartRedis(t, testserver.RedisConfig{Password: "a secret"})
	return server, prodConfig("redis://" + server.Addr())
}

func TestProcedureMoveStore(t *testing.T) {
	tier.Only(t, tier.Tools)
	t.Parallel()
	blocks := manualBlocks(t, "docs/several-stores.md", "Move to another store", 8)
	define, initialise, useBoth, apply := blocks[0], blocks[1], blocks[2], blocks[3]
	compare, markDone, carryOver, useNew := blocks[4], blocks[5], blocks[6], blocks[7]

	kafka := testserver.StartKafka(t, testserver.KafkaConfig{})
	maria := testserver.StartMariaDB(t, testserver.MariaDBConfig{})
	f := newRecipeFleet(t, currentBinary(), "[backends.prod]\nurl = '"+maria.URL()+"'\n")
	f.replacements = append(f.replacements, "kafka://kafka1:9092,kafka2:9092,kafka3:9092/lockrun", kafka.URL("lockrun"))
	operator := f.hosts[0]
	rollOut := func(diff string) {
		for _, h := range f.hosts {
			f.edit(h, diff)
			f.run(h, apply)
			f.tick()
		}
	}

	// The payment holds a lease in the old store only, and is not due again during the move.
	finishPayment := f.hold(f.hosts[1], "charge_cards")
	f.run(operator, "lockrun pause -b prod shop/send_digest")
	for _, h := range f.hosts {
		f.configure(h, define)
	}
	f.run(operator, initialise)
	rollOut(useBoth)
	finishPayment()

	if listed := f.run(operator, compare); strings.Count(listed, "\nshop/sync ") < 2 || strings.Count(listed, "\nshop/charge_cards ") != 1 {
		t.Errorf("the comparison does not show that only the payment is missing from the new store:\n%s", listed)
	}
	f.run(operator, markDone)
	f.run(operator, carryOver)

	// The backup holds both leases while the hosts drop the old store.
	finishBackup := f.hold(f.hosts[1], "backup")
	rollOut(useNew)
	finishBackup()
	maria.Kill()
	f.tick()

	f.verifyNoRepeats()
	f.verifyNoGaps()
	operator.lockrun(75, "-b", "new", "--key", "shop/send_digest", "--", "true")
	if !strings.Contains(operator.read(operator.file("history.jsonl")), f.ticks("sync")[0]) {
		t.Error("the saved history lacks the first run")
	}
}

func TestProcedureReplaceLostStore(t *testing.T) {
	tier.Only(t, tier.Tools)
	t.Parallel()
	blocks := manualBlocks(t, "docs/operating.md", "Replace a store that is gone for good", 5)
	stopCron, initialise, markDone, startCron, retry := blocks[0], blocks[1], blocks[2], blocks[3], blocks[4]
	need(t, "pgrep")

	lost, config := startFleetRedis(t)
	f := newRecipeFleet(t, currentBinary(), config)
	operator := f.hosts[0]
	f.runEverywhere("charge_cards")
	lost.Kill()

	replacement, _ := startFleetRedis(t)
	for _, h := range f.hosts {
		waiter := f.start(h, "backup")
		h.await("lockrun starts", func() bool { return procFile(waiter.cmd.Process.Pid, "comm") == "lockrun\n" })
		if listed := f.run(h, stopCron); !strings.Contains(listed, fmt.Sprint(waiter.cmd.Process.Pid, " ", h.binary)) {
			t.Errorf("the waiting run is not listed:\n%s", listed)
		}
		waiter.signal(syscall.SIGTERM)
		waiter.wants(143)
		f.run(h, "sed -i s/"+lost.Addr()+"/"+replacement.Addr()+"/ /etc/lockrun/config.toml")
	}

	f.run(operator, initialise)
	f.run(operator, markDone)
	for _, h := range f.hosts {
		f.run(h, startCron)
	}
	f.run(operator, retry)
	if ticks := f.ticks("backup"); !slices.Equal(ticks, []string{f.dailyTick}) {
		t.Errorf("retry ran %q, want %s", ticks, f.dailyTick)
	}

	f.tick()
	f.verifyNoRepeats()
}

func TestProcedureRotatePassword(t *testing.T) {
	tier.Only(t, tier.Tools)
	t.Parallel()
	blocks := manualBlocks(t, "docs/operating.md", "Change the store's password", 2)
	onServer, onHost := blocks[0], blocks[1]

	server := testserver.StartPostgres(t, testserver.PostgresConfig{Access: "host jobs lockrun 127.0.0.0/24 scram-sha-256\nhost all all all reject"})
	server.Exec("CREATE ROLE lockrun LOGIN PASSWORD 'a secret'")
	server.Exec("CREATE DATABASE jobs OWNER lockrun")
	f := newRecipeFleet(t, currentBinary(), prodConfig("postgres://lockrun@"+server.Addr()+"/jobs"))
	finishPayment := f.hold(f.hosts[1], "charge_cards")

	// Closing the connections forces the running payment to authenticate again.
	server.Exec(onServer)
	server.Exec("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'lockrun'")

	// The backup becomes due while no host has the new password. The first host to get the password
	// runs it.
	backups := []*run{f.start(f.hosts[0], "backup"), f.start(f.hosts[1], "backup")}
	for i, code := range []int{0, 76} {
		f.hosts[i].lockrun(69, "history", "-b", "prod")
		f.run(f.hosts[i], onHost)
		backups[i].wants(code)
	}

	f.tick()
	finishPayment()
	f.run(f.hosts[0], "lockrun check -b prod shop/charge_cards --succeeded-within 1h")
	f.verifyNoRepeats()
	f.verifyNoGaps()
}

func TestProcedureDrainHost(t *testing.T) {
	tier.Only(t, tier.Tools)
	t.Parallel()
	drain, resume, _ := strings.Cut(manualBlocks(t, "docs/operating.md", "Reboot a host", 1)[0], "\n")

	_, config := startFleetRedis(t)
	f := newRecipeFleet(t, currentBinary(), config)
	drained, other := f.hosts[0], f.hosts[1]
	finishPayment := f.hold(drained, "charge_cards")

	draining := other.bash(drain)
	other.await("the drain is stored", func() bool {
		return strings.Contains(f.run(other, "lockrun history -b prod --outcome paused"), "web-1")
	})
	f.start(drained, "backup").wants(75).silent()
	f.tick()
	if hosts := f.starts("sync")[slices.Max(f.ticks("sync"))]; hosts[0] != "web-2" {
		t.Errorf("during the drain, sync ran on %q", hosts)
	}
	if draining.exited() {
		t.Fatalf("pause returned while the payment was running: %s", draining.stderr())
	}
	finishPayment()
	draining.wants(0)

	f.run(other, resume)
	f.start(drained, "backup").wants(0)
	f.tick()
	f.verifyNoRepeats()
	f.verifyNoGaps()
}

func TestProcedureUpgrade(t *testing.T) {
	tier.Only(t, tier.Tools)
	t.Parallel()
	upgrade := manualBlocks(t, "docs/upgrading.md", "Replace the binary", 1)[0]
	previous, err := releases.Latest().Built()
	if err != nil {
		testserver.Missing(t, err.Error())
	}

	_, config := startFleetRedis(t)
	f := newRecipeFleet(t, previous.Program, config)
	f.replacements = append(f.replacements, "./lockrun", currentBinary())

	// A holder and a standby of the previous release outlive the replacement of their binaries.
	finishPayment := f.hold(f.hosts[0], "charge_cards")
	standby := f.start(f.hosts[1], "charge_cards").awaitConnection()
	for _, h := range f.hosts {
		f.run(h, upgrade)
		f.run(h, "cmp ./lockrun /usr/local/bin/lockrun")
		f.tick()
	}
	finishPayment()
	standby.wants(76)

	if changes := f.run(f.hosts[0], "lockrun crontab --apply --print jobs.cron"); changes != "nothing changes\n" {
		t.Errorf("the new release would change the crontab:\n%s", changes)
	}
	f.verifyNoRepeats()
	f.verifyNoGaps()
}

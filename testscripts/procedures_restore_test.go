package testscripts

import (
	"net"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/internal/testkit/tier"
)

// backupCommands returns the commands in a store's row of the manual's table of backups. restore is
// empty if the manual describes it in words.
func backupCommands(t *testing.T, store string) (backUp, restore string) {
	row := regexp.MustCompile("(?m)^\\| " + store + " \\| `(.*?)` \\| (?:`(.*)` \\|)?").FindStringSubmatch(readRepo(t, "docs/operating.md"))
	if row == nil {
		t.Fatalf("docs/operating.md does not say how to back up %s", store)
	}
	return row[1], row[2]
}

func TestProcedureRestorePostgres(t *testing.T) {
	tier.Only(t, tier.Tools)
	t.Parallel()
	server := testserver.StartPostgres(t, testserver.PostgresConfig{})
	server.Exec("CREATE ROLE lockrun LOGIN PASSWORD 'a secret'")
	server.Exec("CREATE DATABASE jobs OWNER lockrun")
	f := newRecipeFleet(t, currentBinary(), prodConfig("postgres://lockrun@"+server.Addr()+"/jobs"))

	operator := f.hosts[0]
	for _, name := range []string{"pg_dump", "pg_restore"} {
		operator.program(name, "exec "+server.Client(name)+` "$@"`)
	}
	backUp, restore := backupCommands(t, "PostgreSQL")
	f.followRestore(backUp, func() { f.run(operator, restore) })
}

func TestProcedureRestoreSQLite(t *testing.T) {
	tier.Only(t, tier.Tools)
	t.Parallel()
	need(t, "sqlite3")
	dir := t.TempDir()
	f := newRecipeFleet(t, currentBinary(), "[backends.prod]\nurl = 'sqlite://"+dir+"/lockrun.db'\n")

	backUp, restore := backupCommands(t, "SQLite")
	f.followRestore("cd "+dir+"; "+backUp, func() { f.run(f.hosts[0], "cd "+dir+"; "+restore) })
}

func TestProcedureRestoreRedis(t *testing.T) {
	tier.Only(t, tier.Tools)
	t.Parallel()
	need(t, "redis-cli")
	lost, config := startFleetRedis(t)
	f := newRecipeFleet(t, currentBinary(), config)

	_, port, _ := net.SplitHostPort(lost.Addr())
	backUp, _ := backupCommands(t, "Redis")
	f.followRestore("REDISCLI_AUTH='a secret' "+strings.Replace(backUp, " ", " -p "+port+" ", 1), func() {
		lost.Kill()
		restored := testserver.StartRedis(t, testserver.RedisConfig{Password: "a secret", Args: []string{"--dir", f.hosts[0].dir}})
		restored.Must("CONFIG", "SET", "appendonly", "yes")
		f.shared.await("the append-only file is complete", func() bool {
			info, _ := restored.Info("persistence")
			return info["aof_rewrite_in_progress"] == "0" && info["aof_rewrite_scheduled"] == "0"
		})
		restored.RestartWith("--appendonly", "yes")

		for _, h := range f.hosts {
			f.run(h, "sed -i s/"+lost.Addr()+"/"+restored.Addr()+"/ /etc/lockrun/config.toml")
		}
	})
}

// followRestore takes a backup while the payment is running, lets more runs succeed, and then
// follows the manual's steps. No run may be repeated, and --catch-up must run the ticks that passed
// while cron was stopped.
func (f *recipeFleet) followRestore(backUp string, restore func()) {
	t, operator := f.t, f.hosts[0]
	need(t, "pgrep")
	stopCron := manualBlocks(t, "docs/operating.md", "Replace a store that is gone for good", 5)[0]
	blocks := manualBlocks(t, "docs/operating.md", "Back up and restore a store", 3)
	markDone, review, startCron := blocks[0], blocks[1], blocks[2]

	finishPayment := f.hold(f.hosts[1], "charge_cards")
	before := f.ticks("close_books")
	f.run(operator, backUp)
	finishPayment()
	f.runEverywhere("backup")
	f.tick()
	f.tick()

	for _, h := range f.hosts {
		h.bash(stopCron).wants(1) // pgrep finds no run
	}
	restore()
	f.run(operator, "lockrun history -b prod shop/close_books | grep -F "+before[0])

	for _, job := range []string{"charge_cards", "backup", "sync", "close_books"} {
		for _, tick := range f.ticks(job) {
			if job == "close_books" && slices.Contains(before, tick) {
				continue
			}

			command := strings.NewReplacer("charge_cards", job, "2026-12-17T02:00:00Z", tick).Replace(markDone)
			r := operator.bash(command)
			operator.await("done exits", r.exited)
			if unlock := regexp.MustCompile(`lockrun unlock .*`).FindString(r.stderr()); unlock != "" {
				f.run(operator, unlock+"\n"+command)
			} else {
				r.wants(0)
			}
		}
	}

	missed := f.run(operator, review)
	for _, tick := range f.ticks("close_books") {
		if regexp.MustCompile("shop/close_books .*" + tick).MatchString(missed) {
			t.Errorf("the tick %s ran, but is listed as missed:\n%s", tick, missed)
		}
	}
	for _, h := range f.hosts {
		f.run(h, startCron)
	}

	f.tick()
	f.verifyNoRepeats()
	f.verifyNoGaps()
	f.run(operator, "lockrun check -b prod --prefix shop/charge_cards")
}

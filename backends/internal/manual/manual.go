// Package manual names the procedures that remedies refer to. A remedy never advises just a new URL
// or an empty store, because hosts would then have separate locks or repeat finished runs.
package manual

const (
	// Move is the procedure for leaving a store that still works.
	Move = "docs/several-stores.md#move-to-another-store"
	// Replace is the procedure for leaving a store whose data is lost or unusable.
	Replace = "docs/operating.md#replace-a-store-that-is-gone-for-good"
	// Restore is the procedure for restoring a backup.
	Restore = "docs/operating.md#back-up-and-restore-a-store"

	// PostgresFailover, MySQLFailover and RedisFailover give the settings that make a failover
	// safe, with their costs.
	PostgresFailover = "docs/backends/postgres.md#failover-and-poolers"
	MySQLFailover    = "docs/backends/mysql.md#failover"
	RedisFailover    = "docs/backends/redis.md#two-masters"

	// MySQLLimit says when to limit the connections of lockrun's account, and what omitting the
	// limit costs.
	MySQLLimit = "docs/backends/mysql.md#set-it-up"

	// Init is the remedy for a missing table, topic, bucket or path.
	Init = "run lockrun init if the store is new; if it has lost its data, see " + Replace
)

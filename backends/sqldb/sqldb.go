// Package sqldb keeps documents in one table of MySQL, MariaDB or PostgreSQL.
//
// Each method is one request: a text of a few statements. A write is followed by a look at what is there then, in the same
// text. So the version that is found shows whether the write took place, and a text may be sent again whatever became of the
// first one.
//
// Values are written in hexadecimal, so no character set, SQL mode or quote can change what a statement means.
//
// sqldb.go has the methods, conn.go keeps connections, errors.go says what to do about errors. What differs between the
// databases is in mysql.go and postgres.go.
package sqldb

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// dialect is what differs between the databases.
type dialect struct {
	port     string
	connect  func(ctx context.Context, s *server) (conn, error)
	binary   string // a value, given in hexadecimal
	begin    string // goes before each text
	clock    string // microseconds since 1970, by the server's clock
	columns  string // name and version
	data     string
	ifAbsent string // after an INSERT that does nothing if the name exists
	notify   string // after a write, wakes the watchers
	schema   string // of a new table
	durable  string // asks whether a crash or a failover may forget what was written; see Doctor
}

// Store is a backends.Store.
type Store struct {
	dialect
	pool
	name, addr, table string
	readOnly          bool
}

var (
	_ backends.Initer  = (*Store)(nil)
	_ backends.Doctor  = (*Store)(nil)
	_ backends.Watcher = (*listener)(nil)
)

// Open does not use the network.
func Open(u *backends.URL, o backends.Options) (backends.Store, error) {
	d := mysqlDialect
	if u.Scheme != "mysql" {
		d = postgresDialect
	}
	if err := u.Only("tls", "ca", "cert", "key", "server_name", "socket", "table"); err != nil {
		return nil, err
	}
	to, err := readURL(u, d.port)
	if err != nil {
		return nil, err
	}
	s := &Store{dialect: d, name: u.Scheme + "://" + to.addr + "/" + to.database, addr: to.addr, table: "lockrun", readOnly: o.ReadOnly}
	s.pool = pool{func(ctx context.Context) (conn, error) { return d.connect(ctx, to) }, make(chan conn, 4)}
	if t := u.Param("table"); t != "" {
		if strings.Trim(t, "abcdefghijklmnopqrstuvwxyz0123456789_") != "" || t[0] <= '9' || len(t) > 60 {
			return nil, u.Wrong("table is not a plain name", "up to 60 lowercase letters, digits and underscores")
		}
		s.name, s.table = s.name+"?table="+t, t
	}
	if d.notify != "" {
		return &listener{s}, nil
	}
	return s, nil
}

func (s *Store) Name() string { return s.name }

func (s *Store) value(text string) string { return fmt.Sprintf(s.binary, text) }

func (s *Store) among(names []string) string {
	all := make([]string, len(names))
	for i, name := range names {
		all[i] = s.value(name)
	}
	return " WHERE name IN (" + strings.Join(all, ", ") + ")"
}

// look sends one request: write, then a read of the clock, then a read of documents.
func (s *Store) look(ctx context.Context, write, where string) (found []backends.Item, now time.Time, err error) {
	rows, err := s.ask(ctx, s.begin+write+"SELECT "+s.clock+"; SELECT "+s.columns+", "+s.data+" FROM "+s.table+where)
	for _, r := range rows {
		if len(r) == 3 {
			found = append(found, backends.Item{Name: string(r[0]), Version: string(r[1]), Data: r[2]})
		} else if micros, err := strconv.ParseInt(string(r[0]), 10, 64); err == nil {
			now = time.UnixMicro(micros)
		}
	}
	if err == nil && now.IsZero() {
		err = &backends.Error{Err: errors.New("the answer is not complete"), Permanent: true,
			Remedy: "if there is a proxy in front of the server, let it pass on several statements at once"}
	}
	return found, now, err
}

func (s *Store) Load(ctx context.Context, names ...string) ([]backends.Item, time.Time, error) {
	write := ""
	if !s.readOnly { // a replica refuses this, so its stale copy cannot cause a skip
		write = "UPDATE " + s.table + " SET version = version WHERE 1 = 0; "
	}
	found, now, err := s.look(ctx, write, s.among(names))
	return backends.InOrder(names, found), now, err
}

func (s *Store) Swap(ctx context.Context, name, version string, data []byte) (backends.Item, time.Time, error) {
	is := backends.Item{Name: name, Version: rand.Text(), Data: data}
	here, mine, text := " WHERE name = "+s.value(name), s.value(is.Version), s.value(string(data))
	write := "UPDATE " + s.table + " SET version = " + mine + ", data = " + text + here + " AND version = " + s.value(version)
	if version == "" {
		write = "INSERT INTO " + s.table + " (name, version, data) VALUES (" + s.value(name) + ", " + mine + ", " + text + ")" + s.ifAbsent
	}
	found, now, err := s.look(ctx, write+s.notify+"; ", here)
	switch {
	case err != nil:
		return is, now, err
	case len(found) == 0:
		return backends.Item{Name: name}, now, backends.ErrConflict
	case found[0].Version != is.Version:
		return found[0], now, backends.ErrConflict
	}
	return is, now, nil
}

func (s *Store) List(ctx context.Context, prefix string) (names []string, err error) {
	after := prefix[:len(prefix)-1] + "0" // which comes after a slash
	rows, err := s.ask(ctx, s.begin+"SELECT "+s.columns+" FROM "+s.table+" WHERE name > "+s.value(prefix)+" AND name < "+s.value(after))
	for _, r := range rows {
		names = append(names, string(r[0]))
	}
	return names, err
}

func (s *Store) Delete(ctx context.Context, names ...string) error {
	_, err := s.ask(ctx, s.begin+"DELETE FROM "+s.table+s.among(names)+s.notify)
	return err
}

// InitPlan implements backends.Initer.
func (s *Store) InitPlan() string {
	return "CREATE TABLE IF NOT EXISTS " + s.table + " " + s.schema + ";\n"
}

// Init implements backends.Initer. Then it looks into the table, which may be somebody else's.
func (s *Store) Init(ctx context.Context) error {
	if _, err := s.ask(ctx, s.InitPlan()); err != nil {
		return err
	}
	_, _, err := s.look(ctx, "", s.among([]string{"k/"}))
	return err
}

// Doctor implements backends.Doctor. It tests the rights to write with statements that match no row.
func (s *Store) Doctor(ctx context.Context) []backends.Check {
	_, _, err := s.look(ctx, "", s.among([]string{"k/"}))
	table := backends.Checked(s, "table", s.table, err)
	if err != nil {
		return []backends.Check{table}
	}
	const writes = "INSERT INTO %s SELECT * FROM %[1]s WHERE 1 = 0; UPDATE %[1]s SET version = version WHERE 1 = 0; DELETE FROM %[1]s WHERE 1 = 0"
	_, err = s.ask(ctx, fmt.Sprintf(writes, s.table))
	writing := backends.Checked(s, "writing", "allowed", err)

	rows, err := s.ask(ctx, s.durable)
	durability := backends.Checked(s, "durability", "", err)
	if err == nil {
		if durability.Cause = string(rows[0][0]); string(rows[0][1]) != "t" {
			durability.Remedy = "change that setting: if the server crashes it may forget a lease, and then two jobs may run"
		}
	}
	return []backends.Check{table, writing, durability}
}

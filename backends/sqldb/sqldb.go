// Package sqldb keeps documents in one table of MySQL, MariaDB or PostgreSQL.
//
// Each method is one request: a text of a few statements. A write is followed by a look at what is there then, in the same
// text. So the version that is found shows whether the write took place, and a text may be sent again whatever became of the
// first one.
//
// Values are written in hexadecimal, so no character set, SQL mode or quote can change what a statement means.
//
// sqldb.go and write.go have the methods, pool.go keeps connections, errors.go says what to do about errors. What differs between the
// databases is in the files named after them.
package sqldb

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/internal/scheme"
	"github.com/lockrun/lockrun/internal/storekit/urlparams"
)

// dialect is what differs between the databases.
type dialect struct {
	port       string
	parameters urlparams.Table
	readURL    func(u *backends.URL, timeout time.Duration) (*server, error)

	quote    string    // around a name
	binary   string    // a value, given in hexadecimal
	begin    string    // goes before each text
	clock    string    // microseconds since 1970, by the server's clock
	columns  string    // name and version
	data     string    // a binary expression, as it is fetched
	ifAbsent string    // after an INSERT that does nothing if the name exists
	notify   string    // after a write, wakes the watchers; {notice} stands for what they are told
	schema   string    // of a new table
	byIndex  string    // goes before a query that has to walk the primary key
	settings []setting // what Doctor looks at
}

// Store is a backends.Store.
type Store struct {
	dialect
	server
	*pool
	name     string
	readOnly bool

	table        string // as it is written in SQL
	tableName    string // without quotes and schema
	schemaName   string // "" leaves it to PostgreSQL's search path
	schemaChosen bool   // the URL names a schema or a search path
}

var (
	_ backends.Initer  = (*Store)(nil)
	_ backends.Doctor  = (*Store)(nil)
	_ backends.Pager   = (*Store)(nil)
	_ backends.Remover = (*Store)(nil)
	_ backends.Scoped  = (*Store)(nil)

	_ backends.Notifier = (*postgres)(nil)
	_ backends.Watcher  = (*postgres)(nil)
	_ backends.Creator  = (*postgres)(nil)
)

// Open does not use the network.
func Open(u *backends.URL, o backends.Options) (backends.Store, error) {
	if err := scheme.Check(u, "sqldb"); err != nil {
		return nil, err
	}

	d := mysqlDialect
	if u.Scheme != "mysql" {
		d = postgresDialect
	}

	u, err := d.parameters.Translate(u, urlparams.Nothing)
	if err != nil {
		return nil, err
	}
	if socket := u.Param("socket"); socket != "" && socket[0] != '/' {
		return nil, u.Wrong("the socket parameter is not an absolute path", u.Scheme+"://user@/database?socket=/run/server/socket")
	}

	to, err := d.readURL(u, o.WithDefaults().Timeout)
	if err != nil {
		return nil, err
	}

	s := &Store{
		dialect:  d,
		server:   *to,
		pool:     newPool(to.connect, o.Connections),
		name:     u.Scheme + "://" + to.addr + "/" + to.database,
		readOnly: o.ReadOnly,
	}
	if err := s.readTable(u); err != nil {
		return nil, err
	}

	if d.notify != "" {
		return &postgres{listener{Store: s, timeout: o.WithDefaults().Timeout}}, nil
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
func (s *Store) look(ctx context.Context, write, where string) ([]backends.Item, time.Time, error) {
	read := "SELECT " + s.columns + ", " + fmt.Sprintf(s.data, "data") + " FROM " + s.table + where
	return parseLook(s.ask(ctx, s.begin+write+"SELECT "+s.clock+"; "+read))
}

func parseLook(rows [][][]byte, err error) (found []backends.Item, now time.Time, _ error) {
	for _, r := range rows {
		if len(r) == 3 {
			found = append(found, backends.Item{Name: string(r[0]), Version: string(r[1]), Data: r[2]})
		} else if len(r) == 2 {
			found = append(found, backends.Item{Name: string(r[0]), Version: string(r[1])})
		} else if micros, err := strconv.ParseInt(string(r[0]), 10, 64); err == nil {
			now = time.UnixMicro(micros)
		}
	}
	if err == nil && now.IsZero() {
		err = &backends.Error{Err: errors.New("the response is incomplete"), Permanent: true,
			Remedy: "if there is a proxy in front of the server, configure it to allow multi-statement requests"}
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

// Versions returns the versions of documents without their data, in the order of the names, and the server's clock.
func (s *Store) Versions(ctx context.Context, names ...string) (versions []string, now time.Time, err error) {
	found, now, err := parseLook(s.ask(ctx, s.begin+"SELECT "+s.clock+"; SELECT "+s.columns+" FROM "+s.table+s.among(names)))
	for _, it := range backends.InOrder(names, found) {
		versions = append(versions, it.Version)
	}
	return versions, now, err
}

func (s *Store) List(ctx context.Context, prefix string) ([]string, error) {
	return s.names(ctx, s.selectNames(prefix, prefix))
}

// ListFrom implements backends.Pager.
func (s *Store) ListFrom(ctx context.Context, prefix, after string, limit int) ([]string, error) {
	first := max(prefix, after+"\x00")
	return s.names(ctx, s.byIndex+s.selectNames(prefix, first)+" ORDER BY name LIMIT "+strconv.Itoa(limit))
}

func (s *Store) selectNames(prefix, first string) string {
	return "SELECT " + s.columns + " FROM " + s.table + " WHERE name >= " + s.value(first) + " AND name < " + s.value(prefix+"\xff")
}

func (s *Store) names(ctx context.Context, query string) (names []string, err error) {
	rows, err := s.ask(ctx, s.begin+query)
	for _, row := range rows {
		names = append(names, string(row[0]))
	}

	return names, err
}

func (s *Store) Delete(ctx context.Context, names ...string) error {
	_, err := s.ask(ctx, s.begin+"DELETE FROM "+s.table+s.among(names)+s.notifying("''"))
	return err
}

// Remove implements backends.Remover.
func (s *Store) Remove(ctx context.Context, name, version string) error {
	here := s.among([]string{name})

	found, _, err := s.look(ctx, "DELETE FROM "+s.table+here+" AND version = "+s.value(version)+s.notifying("''")+"; ", here)
	if err == nil && len(found) > 0 {
		return backends.ErrConflict
	}

	return err
}

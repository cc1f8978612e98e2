// Package sqldb stores documents in a single table in MySQL, MariaDB or PostgreSQL.
//
// Each operation is one multi-statement request. A write is followed by a read of the same row in
// the same request. The version read back shows whether the write took effect, so a request can be
// retried even if the outcome of the first attempt is unknown. A write counts only if the server
// has acknowledged it, because the row may be visible before a replica has received it.
//
// Values are sent as hexadecimal literals, so no character set, SQL mode or quote character can
// change the meaning of a statement.
//
// sqldb.go and write.go implement the operations, pool.go manages connections, and errors.go maps
// errors to remedies. Database-specific code is in the files named after each database.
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
	"github.com/lockrun/lockrun/internal/storekit/documents"
	"github.com/lockrun/lockrun/internal/storekit/replication"
	"github.com/lockrun/lockrun/internal/storekit/urlparams"
)

// dialect describes the differences between MySQL and PostgreSQL.
type dialect struct {
	port       string
	parameters urlparams.Table
	readURL    func(u *backends.URL, timeout time.Duration) (*server, error)

	quote    string    // the identifier quote character
	binary   string    // format for a hexadecimal binary literal
	begin    string    // prepended to each request
	clock    string    // expression for the server's Unix time in microseconds
	columns  string    // select list for name and version
	data     string    // format for selecting a binary expression
	ifAbsent string    // makes an INSERT do nothing if the name exists
	notify   string    // write suffix that notifies watchers; {notice} is the payload
	schema   string    // the table definition for CREATE TABLE
	byIndex  string    // prepended to a query that must scan the primary key
	settings []setting // checked by Doctor
}

// Store is a [backends.Store] that uses a table in MySQL, MariaDB or PostgreSQL.
type Store struct {
	dialect
	server
	*pool
	name     string
	readOnly bool

	table        string // quoted and qualified for use in SQL
	tableName    string // without quotes and schema
	schemaName   string // "" means PostgreSQL's search path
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

// Open returns the store for a MySQL or PostgreSQL URL. It does not use the network.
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

// Name implements [backends.Store].
func (s *Store) Name() string { return s.name }

func (s *Store) value(text string) string { return fmt.Sprintf(s.binary, text) }

func (s *Store) among(names []string) string {
	all := make([]string, len(names))
	for i, name := range names {
		all[i] = s.value(name)
	}
	return " WHERE name IN (" + strings.Join(all, ", ") + ")"
}

// execAndLoad executes write, reads the server's time and loads the documents that match where, in
// that order and in one request. write may be empty.
func (s *Store) execAndLoad(ctx context.Context, write, where string) ([]backends.Item, time.Time, error) {
	read := "SELECT " + s.columns + ", " + fmt.Sprintf(s.data, "data") + " FROM " + s.table + where
	return parseDocuments(s.query(ctx, s.begin+write+"SELECT "+s.clock+"; "+read))
}

func parseDocuments(rows [][][]byte, err error) (found []backends.Item, now time.Time, _ error) {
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

// Load implements [backends.Store].
func (s *Store) Load(ctx context.Context, names ...string) ([]backends.Item, time.Time, error) {
	replication.NoteRead(ctx, s.needsRewrite)

	write := ""
	// A replica rejects this no-op write, so its stale data cannot cause a run to be skipped.
	if !s.readOnly {
		write = "UPDATE " + s.table + " SET version = version WHERE 1 = 0; "
	}
	found, now, err := s.execAndLoad(ctx, write, s.among(names))
	return documents.InOrder(names, found), now, err
}

// Versions returns the versions of the named documents, in order, and the server's time, without
// fetching the data.
func (s *Store) Versions(ctx context.Context, names ...string) (versions []string, now time.Time, err error) {
	found, now, err := parseDocuments(s.query(ctx, s.begin+"SELECT "+s.clock+"; SELECT "+s.columns+" FROM "+s.table+s.among(names)))
	for _, it := range documents.InOrder(names, found) {
		versions = append(versions, it.Version)
	}
	return versions, now, err
}

// List implements [backends.Store].
func (s *Store) List(ctx context.Context, prefix string) ([]string, error) {
	return s.names(ctx, s.selectNames(prefix, prefix))
}

// ListFrom implements [backends.Pager].
func (s *Store) ListFrom(ctx context.Context, prefix, after string, limit int) ([]string, error) {
	first := max(prefix, after+"\x00")
	return s.names(ctx, s.byIndex+s.selectNames(prefix, first)+" ORDER BY name LIMIT "+strconv.Itoa(limit))
}

func (s *Store) selectNames(prefix, first string) string {
	return "SELECT " + s.columns + " FROM " + s.table + " WHERE name >= " + s.value(first) + " AND name < " + s.value(prefix+"\xff")
}

func (s *Store) names(ctx context.Context, query string) (names []string, err error) {
	rows, err := s.query(ctx, s.begin+query)
	for _, row := range rows {
		names = append(names, string(row[0]))
	}

	return names, err
}

// Delete implements [backends.Store].
func (s *Store) Delete(ctx context.Context, names ...string) error {
	_, err := s.query(ctx, s.begin+"DELETE FROM "+s.table+s.among(names)+s.notifying("''"))
	return err
}

// Remove implements [backends.Remover].
func (s *Store) Remove(ctx context.Context, name, version string) error {
	here := s.among([]string{name})

	found, _, err := s.execAndLoad(ctx, "DELETE FROM "+s.table+here+" AND version = "+s.value(version)+s.notifying("''")+"; ", here)
	if err == nil && len(found) > 0 {
		return backends.ErrConflict
	}

	return err
}

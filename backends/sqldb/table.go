package sqldb

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/layout0"
)

const defaultTable = "lockrun"

func (s *Store) isPostgres() bool { return s.port == postgresPort }

// readTable parses the table and schema URL parameters.
func (s *Store) readTable(u *backends.URL) error {
	name := u.Param("table")
	s.schemaName = u.Param("schema")
	if schema, table, found := strings.Cut(name, "."); found && s.isPostgres() && schema != "" && table != "" {
		s.schemaName, name = schema, table
	}
	s.schemaChosen = s.schemaName != "" || u.Param("search_path") != "" || strings.Contains(u.Param("options"), "search_path")

	if name == "" {
		name = defaultTable
	}

	switch {
	case !isPlainName(name), !isPlainName(strings.ReplaceAll(s.schemaName, "-", "_")):
		return u.Wrong("the table or schema name is invalid", "up to 60 letters, digits and underscores")
	case s.isPostgres() && name != strings.ToLower(name): // psql would fold the unquoted name to lower case
		return u.Wrong("the table name contains a capital letter", "lower case")
	}

	s.setTable(name)
	if u.Param("table") != "" || s.schemaName != "" {
		s.name += "?table=" + s.shownTable()
	}

	return nil
}

func isPlainName(name string) bool {
	return len(name) <= 60 && strings.Trim(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_") == ""
}

// setTable sets the table name. A user-supplied name is quoted, because it may be a reserved word.
func (s *Store) setTable(name string) {
	s.tableName, s.table = name, name
	if name != defaultTable {
		s.table = s.quote + name + s.quote
	}
	if s.schemaName != "" {
		s.table = s.quote + s.schemaName + s.quote + "." + s.table
	}
}

// withTable returns a store for another table that shares the connections of s.
func (s *Store) withTable(name string) *Store {
	other := *s
	other.setTable(name)

	return &other
}

func (s *Store) shownTable() string { return strings.ReplaceAll(s.table, s.quote, "") }

// schemas returns the PostgreSQL schema in which this user's queries find the table, or "". Unless
// the URL selects a schema, others lists the remaining schemas with a lockrun table of that name.
// The default search path starts with the user's own schema, so the same URL can resolve to
// different tables for different users.
func (s *Store) schemas(ctx context.Context) (used string, others []string, err error) {
	path := "current_schemas(false)::text[]"
	if s.schemaName != "" {
		path = "ARRAY['" + s.schemaName + "']"
	}

	rows, err := s.send(ctx, `SELECT nspname, array_position(`+path+`, nspname::text)
		FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace JOIN pg_attribute ON attrelid = c.oid
		WHERE relname = '`+s.tableName+`' AND attname = 'version' AND atttypid = 'bytea'::regtype ORDER BY 2, 1`)

	for i, row := range rows {
		if i == 0 && row[1] != nil {
			used = string(row[0])
		} else if !s.schemaChosen {
			others = append(others, string(row[0]))
		}
	}

	return used, others, s.explain(ctx, err)
}

// inOtherSchema returns the error for a table outside the user's search path. Creating a second
// table would give that user separate locks.
func (s *Store) inOtherSchema(schema string) error {
	return backends.Permanent(
		fmt.Sprintf("the table %s is in the schema %q, which is not on this user's search path", s.tableName, schema),
		fmt.Sprintf("to share that table's locks, add table=%s.%s to the URL and grant USAGE on its schema; for separate locks, specify another schema",
			schema, s.tableName))
}

// whyNoTable returns a more specific error than err if the table is in another schema or belongs to
// an earlier release, and nil otherwise.
func (s *Store) whyNoTable(ctx context.Context, err error) error {
	switch {
	case codeOf(err) == "42P01":
		used, others, _ := s.schemas(ctx)
		if used == "" && len(others) > 0 {
			return s.inOtherSchema(others[0])
		}
	case codeOf(err).in(notOurs) && !s.isPostgres():
		_, err := s.send(ctx, "SELECT job_name, instance_id FROM "+s.table+" LIMIT 0")
		if err == nil {
			return layout0.ErrUnmigrated
		}
		if !errors.As(err, new(*refusal)) {
			return s.explain(ctx, err)
		}
	}

	return nil
}

// InitPlan implements [backends.Initer].
func (s *Store) InitPlan() string {
	return "CREATE TABLE IF NOT EXISTS " + s.table + " " + s.schema + ";\n"
}

// Init implements [backends.Initer]. It creates the table if necessary and then verifies its
// columns, because an existing table may belong to another application.
func (s *Store) Init(ctx context.Context) error {
	if err := s.create(ctx); err != nil {
		return err
	}

	return s.checkTable(ctx)
}

func (s *Store) create(ctx context.Context) error {
	if s.isPostgres() {
		used, others, err := s.schemas(ctx)
		if err != nil || used != "" { // a new table could shadow the existing one in the search path
			return err
		}
		if len(others) > 0 {
			return s.inOtherSchema(others[0])
		}
	}

	_, err := s.query(ctx, s.InitPlan())
	return err
}

func (s *Store) checkTable(ctx context.Context) error {
	_, _, err := s.execAndLoad(ctx, "", s.among([]string{"k/"}))
	return err
}

// Scope implements [backends.Scoped].
func (s *Store) Scope(ctx context.Context) (string, error) {
	scope := "server " + s.addr + ", database " + s.database

	if s.isPostgres() {
		used, _, err := s.schemas(ctx)
		if err != nil {
			return "", err
		}
		if used != "" {
			scope += ", schema " + used
		}
	}

	return scope + ", table " + s.tableName, nil
}

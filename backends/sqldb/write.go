package sqldb

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/limiter"
	"github.com/lockrun/lockrun/internal/storekit/notification"
	"github.com/lockrun/lockrun/internal/storekit/replication"
)

// These statements write a document. $1 is its name, $2 its new version, $3 its data, and $4 the
// notification payload. $5 is the expected version of this document or, for insertIf, of the
// document named $6.
const (
	update   = "UPDATE {table} SET version = $2, data = $3 WHERE name = $1 AND version = $5"
	insert   = "INSERT INTO {table} (name, version, data) VALUES ($1, $2, $3)"
	insertIf = "INSERT INTO {table} (name, version, data) SELECT $1, $2, $3 " +
		"WHERE coalesce((SELECT version FROM {table} WHERE name = $6), '') = $5"
)

// insertWithoutIndex replaces insert on a PostgreSQL table that lacks a unique index on name. It
// writes nothing to an empty table, because pg_restore adds the index last: a new row could repeat
// a finished run, and its duplicate in the backup would prevent the creation of the index.
const insertWithoutIndex = "INSERT INTO {table} (name, version, data) SELECT $1, $2, $3 " +
	"WHERE EXISTS (SELECT 1 FROM {table}) AND NOT EXISTS (SELECT 1 FROM {table} WHERE name = $1) ON CONFLICT DO NOTHING"

// noticeLimit is the payload length at which PostgreSQL rejects a notification. If a document does
// not fit, watchers read it from the table instead.
const noticeLimit = 8000

// statement keeps SQL text separate from its parameter values, so that it can be prepared.
type statement struct {
	text   string
	values []string
}

// Swap implements [backends.Store].
func (s *Store) Swap(ctx context.Context, name, version string, data []byte) (backends.Item, time.Time, error) {
	is := backends.Item{Name: name, Version: rand.Text(), Data: data}
	if version == "" {
		return s.write(ctx, insert+s.ifAbsent, is, "")
	}

	var sealed string
	if s.notify != "" {
		sealed = notification.Seal(ctx, version, is)
	}
	if len(sealed) >= noticeLimit {
		sealed = ""
	}

	return s.write(ctx, update, is, sealed, version)
}

// write executes text, a conditional write of one document, and returns ErrConflict if the write
// did not take effect. extra holds the values of the parameters from $4 on.
//
// A try that failed may have committed without reaching a replica. Each try therefore writes its
// own version, and if the row has the version of an earlier try, write rewrites the row.
func (s *Store) write(ctx context.Context, text string, is backends.Item, extra ...string) (backends.Item, time.Time, error) {
	notify := s.notifying("encode($4, 'escape')")
	write := statement{
		text:   text + notify,
		values: append([]string{is.Name, is.Version, string(is.Data)}, extra...),
	}
	urgent := limiter.IsRenewal(ctx) // a renewal must not spend time preparing a statement

	send := func(ctx context.Context, c conn) ([][][]byte, error) {
		if p, ok := c.(*postgresConn); ok && !urgent {
			clock, err := p.writePrepared(ctx, s.table, write)
			if err != nil || clock != nil {
				return [][][]byte{{clock}, {[]byte(is.Name), []byte(write.values[1]), nil}}, err
			}
		}

		return c.query(ctx, s.withReadBack(write))
	}

	var tried []string // the version of each try
	rows, err := s.request(ctx, func(ctx context.Context, c conn) ([][][]byte, error) {
		if len(tried) > 0 {
			write.values[1], write.values[3] = rand.Text(), "" // the notification named the first version
		}
		tried = append(tried, write.values[1])

		rows, err := send(ctx, c)
		if codeOf(err) != noUniqueIndex {
			return rows, err
		}
		if text != insert+s.ifAbsent { // CreateIf's caller falls back to Swap after a conflict
			return c.query(ctx, "SELECT "+s.clock)
		}

		rows, err = c.query(ctx, s.withReadBack(statement{insertWithoutIndex + notify, write.values}))
		if err == nil && len(rows) == 1 { // only the server's time, and no document
			err = backends.Permanent("the table "+s.shownTable()+" is empty and has no unique index on its name column", s.indexRemedy())
		}
		return rows, err
	})

	found, now, err := parseDocuments(rows, s.fail(ctx, err))
	switch {
	case err != nil:
		return is, now, err
	case len(found) == 0:
		return backends.Item{Name: is.Name}, now, backends.ErrConflict
	case !slices.Contains(tried, found[0].Version):
		replication.NoteRead(ctx, s.needsRewrite)
		return found[0], now, backends.ErrConflict
	case found[0].Version != write.values[1]:
		return s.Swap(ctx, is.Name, found[0].Version, is.Data)
	}

	is.Version = found[0].Version
	return is, now, nil
}

// notifying returns the statement suffix that notifies watchers, with the SQL expression as the
// payload. It returns "" for MySQL.
func (s *Store) notifying(expression string) string {
	return strings.Replace(s.notify, "{notice}", expression, 1)
}

// withReadBack returns the SQL for write with its values inlined, followed by reads of the server's
// time and the row. The row's data is returned only if another client wrote it.
func (s *Store) withReadBack(write statement) string {
	data := fmt.Sprintf(s.data, "CASE WHEN version = $2 THEN version ELSE data END")
	text := write.text + "; SELECT " + s.clock + "; SELECT " + s.columns + ", " + data + " FROM {table} WHERE name = $1"
	return s.begin + s.inlined(text, write.values)
}

// inlined returns the SQL text with the table's name and the values of its parameters.
func (s *Store) inlined(text string, values []string) string {
	pairs := []string{"{table}", s.table}
	for i, value := range values {
		pairs = append(pairs, fmt.Sprint("$", i+1), s.value(value))
	}

	return strings.NewReplacer(pairs...).Replace(text)
}

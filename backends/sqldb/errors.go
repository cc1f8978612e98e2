package sqldb

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"syscall"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/internal/manual"
	"github.com/lockrun/lockrun/internal/storekit/neterror"
	"github.com/lockrun/lockrun/internal/storekit/reword"
)

// code identifies an error: a four-digit MySQL error number, a five-character PostgreSQL SQLSTATE,
// or one of the constants below.
type code string

const (
	hungUp     code = "hung-up"
	noTLS      code = "no-TLS"
	wrongTable code = "wrong-column"

	weakLogin     code = "weak-login"
	clearPassword code = "clear-password"
	poolerDenies  code = "pooler-denies"  // a pooler rejected the user or password
	poolerRefuses code = "pooler-refuses" // a pooler rejected the connection for another reason
)

// notOurs lists the errors about columns and their types, which mean that the table does not have
// lockrun's schema.
const notOurs = string(wrongTable) + " 1054 1347 42703 42804 42809 42883"

const (
	isReadOnly = "1290 1792 1836 25006"
	wrongLogin = "1045 1698 28P01"
)

// noUniqueIndex is PostgreSQL's error for an ON CONFLICT clause that matches no index.
const noUniqueIndex code = "42P10"

var errReadOnly = &refusal{code: "25006", text: "the server is read-only"}

// refusal is an error response from the server.
type refusal struct {
	code code
	text string
}

func (r *refusal) Error() string { return r.text }

// Is matches backends.ErrLogin if the server rejected the user or password.
func (r *refusal) Is(target error) bool {
	return target == backends.ErrLogin && (r.code.in(wrongLogin) || r.code == poolerDenies || r.byDirectory())
}

// byDirectory reports whether an external authentication service rejected the password, for which
// PostgreSQL has no specific code.
func (r *refusal) byDirectory() bool {
	method, _, _ := strings.Cut(r.text, " ")
	return r.code == "28000" && slices.Contains([]string{"LDAP", "PAM", "RADIUS"}, method)
}

// lacksFunction reports whether the server lacks one of PostgreSQL's system functions. The same
// code is returned for a function or operator that does not accept a column's type, but none of
// those starts with "pg_".
func (r *refusal) lacksFunction() bool { return r.code == "42883" && strings.Contains(r.text, "pg_") }

func refused(number, text string) error {
	return &refusal{code(number), text + " (error " + number + ")"}
}

func codeOf(err error) code {
	var r *refusal
	if errors.As(err, &r) {
		return r.code
	}
	if err != nil && (neterror.IsHangUp(err) || errors.Is(err, net.ErrClosed)) {
		return hungUp
	}
	return ""
}

// in reports whether c is in a space-separated list of codes.
func (c code) in(list string) bool { return slices.Contains(strings.Fields(list), string(c)) }

// rolledBack reports whether the server rolled back the request because of a concurrent
// transaction. That includes "already exists" errors, which a cluster returns when a row or table
// is created concurrently.
func (c code) rolledBack() bool {
	return c.in("1020 1062 1205 1213 3101 23505 40001 40P01 42710 42P07 XX000")
}

// interrupted reports whether the server cancelled a statement that took too long, but is otherwise
// healthy.
func (c code) interrupted() bool { return c.in("1317 1969 3024 55P03 57014") }

// connLost reports whether the connection was closed. Some servers send an error before closing it.
func (c code) connLost() bool { return c == hungUp || c.in("1053 1927 4031 57P01 57P02 57P05") }

// remedies maps error codes to remedies. permanent marks a misconfiguration, as opposed to an
// outage.
var remedies = []struct {
	codes, remedy string
	permanent     bool
}{
	{"1146 42P01", manual.Init, true},
	{"1044 1142 1143 42501", "grant the user SELECT, INSERT, UPDATE and DELETE on the table; " +
		"for lockrun init, also grant CREATE or run the SQL from lockrun init --print", true},
	{wrongLogin, "check the user name and password; if the account requires TLS, add tls=true", true},
	{"1130 28000 3159", "allow the user to connect from this host; if the server requires TLS, add tls=true", true},
	{string(noTLS), "enable TLS on the server, or disable it in the URL (for PostgreSQL, also in PGSSLMODE)", true},
	{string(weakLogin), "enable TLS and SCRAM authentication on the server, or relax the client's channel_binding or require_auth setting", true},
	{string(clearPassword), "add tls=true to the URL, and also ca=FILE if the server's certificate is from a private CA", true},
	{string(poolerDenies), "check the user name and password; some connection poolers require the project ID in the user name", true},
	{string(poolerRefuses), "check the log and the limits of the connection pooler", false},
	{"3F000", "create the schema, or correct its name in the URL", true},
	{"1049 3D000", "create the database, or correct its name in the URL", true},
	{"1820 1862 3118 3955 4150 4151", "unlock the account, or change its password", true},
	{isReadOnly, "point the URL at the primary server, or turn off read-only mode only if this server is the primary", false},
	{"1047 08S01", "restart or reconnect the database cluster nodes that are down", false},
	{"1040 1203 1226 53300", "allow more connections on the server, or for this user", false},
	{"1129", "this host has reached the server's max_connect_errors, which also blocks its other clients; " +
		"see docs/backends/mysql.md#blocked-hosts", false},
	{"1021 1030 1114 53100", "free some space on the server's disk", false},
	{"1205 1213 55P03", "wait for the dump or end the transaction that locks the table", false},
	{"57P03", "wait until the server has started", false},
}

// fail adds a remedy to err. It may query the server to diagnose a missing or incompatible table.
func (s *Store) fail(ctx context.Context, err error) error {
	if better := s.whyNoTable(ctx, err); better != nil {
		return better
	}

	return s.explain(ctx, err)
}

// explain is like fail, but never queries the server.
func (s *Store) explain(ctx context.Context, err error) error {
	if s.portHint != "" && errors.Is(err, syscall.ECONNREFUSED) {
		return &backends.Error{Err: reword.Wrap(s.addr+": connection refused", err), Remedy: s.portHint}
	}

	var r *refusal
	if !errors.As(err, &r) {
		return neterror.Unreachable(ctx, s.addr, err)
	}
	e := &backends.Error{Err: err}
	for _, known := range remedies {
		if r.code.in(known.codes) {
			e.Remedy, e.Permanent = known.remedy, known.permanent
		}
	}
	if r.byDirectory() {
		e.Remedy = "check the user name and password"
		if s.tlsOnDemand {
			e.Remedy += "; only if pg_hba.conf has another login method for connections without TLS, add sslmode=disable"
		}
	} else if r.lacksFunction() {
		e.Remedy, e.Permanent = "use a server that has PostgreSQL's advisory locks and pg_notify, or choose another store", true
	} else if r.code.in(notOurs) {
		e.Err = reword.Wrap("the table "+s.shownTable()+" does not have lockrun's schema: "+err.Error(), err)
		e.Remedy, e.Permanent = "lockrun left the existing table unchanged; choose another name with ?table=NAME on all hosts, and run lockrun init", true
	}
	return e
}

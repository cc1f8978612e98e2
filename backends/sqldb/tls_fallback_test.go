package sqldb_test

import (
	"bytes"
	"crypto/tls"
	"io"
	"net"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// The first bytes of a ClientHello, and of an encrypted record.
const clientHello, encryptedRecord = "\x16\x03\x01", "\x17\x03\x03"

// wantTLSAfterDrops closes a connection at each of the next requests that contain one of matches.
func (r remote) wantTLSAfterDrops(url string, matches ...string) {
	r.t.Helper()
	r.TakeTraffic()

	var dropped func() bool
	for _, match := range matches {
		dropped = r.LoseRequest(match, testserver.CloseIt)
	}

	s := driver.Open(r.t, url)
	defer s.Close()
	for range matches {
		_, _, _ = s.Load(r.t.Context(), "document") // may fail, but must not fall back
	}
	if !dropped() {
		r.t.Fatalf("%s: no request contained %q", url, matches)
	}
	r.wantStoreEncrypted(s, true)
}

func TestPostgresWithAnotherLoginMethodForTLS(t *testing.T) {
	testserver.Isolate(t, func() {
		t.Setenv("HOME", t.TempDir())
		certs := testserver.NewCerts(t)
		server := startPostgresWithUsers(t, testserver.PostgresConfig{TLS: certs, Access: "host all app all password\n" +
			"hostssl all unencrypted all gss\nhostssl all client all ldap ldapserver=127.0.0.1 ldapport=9 ldapprefix=cn"})

		r := behindProxy(t, "postgres", server.Addr())
		r.wantEncrypted(r.url("unencrypted:"+wirePassword), false)
		r.wantTLSAfterDrops(r.url("app:"+wirePassword), encryptedRecord, encryptedRecord, encryptedRecord)

		failure := func(url string) string {
			_, _, err := driver.Open(t, url).Load(t.Context(), "document")
			if err == nil || strings.Contains(r.TakeTraffic(), wirePassword) {
				t.Fatalf("%s has logged in, or has sent its password in clear text: %v", url, err)
			}
			return err.Error()
		}
		failure(r.url("unencrypted:"+wirePassword) + "?sslmode=require")

		const check, disable = "check the user name and password",
			"; only if pg_hba.conf has another login method for connections without TLS, add sslmode=disable"
		byLDAP := r.url("client:" + wirePassword)
		for url, remedy := range map[string]string{byLDAP: check + disable, byLDAP + "?sslmode=require": check} {
			if got := failure(url); !strings.HasSuffix(got, remedy) {
				t.Errorf("%s gives %q, want the remedy %q", url, got, remedy)
			}
		}
		r.wantEncrypted(byLDAP+"?sslmode=disable", false)

		rules := filepath.Join(filepath.Dir(certs.File), "hba.conf")
		testutil.WriteFile(t, rules, "hostssl all all 0.0.0.0/0 cert\nhost all all 0.0.0.0/0 md5\n", 0o644)
		pooler := testserver.StartPgBouncer(t, server, "client_tls_sslmode = allow\nclient_tls_cert_file = "+certs.File+
			"\nclient_tls_key_file = "+certs.KeyFile+"\nauth_type = hba\nauth_hba_file = "+rules)

		r = behindProxy(t, "postgres", pooler.Addr())
		r.wantEncrypted(r.url("postgres:secret"), false)
		failure(r.url("postgres:secret") + "?sslmode=require")
	})
}

// readMySQLPacket returns one packet with its header, or nil.
func readMySQLPacket(c net.Conn) []byte {
	header := make([]byte, 4)
	if _, err := io.ReadFull(c, header); err != nil {
		return nil
	}

	body, _ := io.ReadAll(io.LimitReader(c, int64(header[0])|int64(header[1])<<8))
	return append(header, body...)
}

// startFrontEnd starts a proxy that advertises TLS for a MySQL server without it, and returns its
// address. It forwards clear-text connections, and passes the others to handshake.
func startFrontEnd(t *testing.T, upstream string, handshake func(*net.TCPConn)) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	testutil.Check(t, err)
	t.Cleanup(func() { listener.Close() })

	serve := func(client *net.TCPConn) {
		defer client.Close()
		server, err := net.Dial("tcp", upstream)
		if err != nil {
			return
		}
		defer server.Close()

		// The capabilities follow the version, the connection ID, a part of the salt and a filler.
		const clientSSL, sslRequestSize = 0x0800, 4 + 32
		greeting := readMySQLPacket(server)
		capabilities := 4 + bytes.IndexByte(greeting[4:], 0) + 1 + 4 + 8 + 1
		greeting[capabilities+1] |= clientSSL >> 8
		_, _ = client.Write(greeting)

		response := readMySQLPacket(client)
		if len(response) == sslRequestSize {
			handshake(client)
			return
		}

		_, _ = server.Write(response)
		go func() { _, _ = io.Copy(client, server) }()
		_, _ = io.Copy(server, client)
	}

	go func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			go serve(client.(*net.TCPConn))
		}
	}()
	return listener.Addr().String()
}

func TestMySQLFallsBackOnlyFromUnusableTLS(t *testing.T) {
	testserver.Isolate(t, func() {
		certs := testserver.NewCerts(t)
		secure := behindProxy(t, "mysql", startMariaDBWithUser(t, testserver.MariaDBConfig{TLS: certs}).Addr())
		url := secure.url("app:" + wirePassword)
		secure.wantEncrypted(url, true)
		secure.wantTLSAfterDrops(url, clientHello)
		secure.wantTLSAfterDrops(url, encryptedRecord, encryptedRecord, encryptedRecord)

		pair, err := tls.LoadX509KeyPair(certs.File, certs.KeyFile)
		testutil.Check(t, err)
		demandCertificate := func(version uint16) func(*net.TCPConn) {
			return func(c *net.TCPConn) {
				config := &tls.Config{Certificates: []tls.Certificate{pair}, ClientAuth: tls.RequireAnyClientCert, MaxVersion: version}
				_ = tls.Server(c, config).Handshake()
				_, _ = io.Copy(io.Discard, c) // a reset could overtake the alert
			}
		}

		plain := startMariaDBWithUser(t, testserver.MariaDBConfig{})
		for name, c := range map[string]struct {
			handshake func(*net.TCPConn)
			tries     int32
		}{
			"an alert under TLS 1.2": {demandCertificate(tls.VersionTLS12), 1},
			"an alert under TLS 1.3": {demandCertificate(tls.VersionTLS13), 1},
			"a dropped handshake":    {func(*net.TCPConn) {}, 2},
		} {
			t.Run(name, func(t *testing.T) {
				var tries atomic.Int32
				r := behindProxy(t, "mysql", startFrontEnd(t, plain.Addr(), func(conn *net.TCPConn) {
					tries.Add(1)
					c.handshake(conn)
				}))

				s := driver.Open(t, r.url("app:"+wirePassword))
				testutil.Check(t, s.(backends.Initer).Init(t.Context()))
				r.wantStoreEncrypted(s, false)
				if got := tries.Load(); got != c.tries {
					t.Errorf("%d handshakes, want %d", got, c.tries)
				}

				for _, mode := range []string{"skip-verify", "preferred"} {
					if r.wantConnections(r.url("app:"+wirePassword)+"?tls="+mode, 1) == nil {
						t.Errorf("tls=%s has fallen back to clear text", mode)
					}
				}
			})
		}
	})
}

package sqldb

import (
	"context"
	"net"
	"os"
	"strings"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/internal/logins"
	"github.com/lockrun/lockrun/internal/storekit/secret"
	"github.com/lockrun/lockrun/internal/storekit/urlparams"
)

// mysqlModes lists the values of ssl-mode, including the spellings of MariaDB's connectors and
// libpq.
var mysqlModes = urlparams.Values{
	"disabled": urlparams.Off, "disable": urlparams.Off,
	"preferred": urlparams.Preferred, "prefer": urlparams.Preferred,
	"required": urlparams.SkipVerify, "require": urlparams.SkipVerify, "trust": urlparams.SkipVerify,
	"verify_ca": urlparams.VerifyCA, "verify-ca": urlparams.VerifyCA,
	"verify_identity": urlparams.VerifyFull, "verify-full": urlparams.VerifyFull,
}

// mysqlParameters lists the accepted URL parameters: lockrun's own, and those of MySQL Shell, JDBC,
// Prisma, and the Go, Python and Node.js drivers.
var mysqlParameters = urlparams.Table{
	Own:  []string{"ssl-mode", "tls", "ca", "cert", "key", "server_name", "socket", "table"},
	Kept: "allowCleartextPasswords",
	Ignored: `charset collation encoding characterEncoding useUnicode parseTime loc serverTimezone interpolateParams
		multiStatements allowPublicKeyRetrieval reconnect autoReconnect pool connection_limit pool_timeout
		timeout readTimeout writeTimeout connect_timeout connect-timeout connectTimeout socket_timeout socketTimeout
		max_connection_lifetime max_idle_connection_lifetime statement_cache_size prefer_socket
		checkConnLiveness clientFoundRows columnsWithAlias compress maxAllowedPacket rejectReadOnly timeTruncate`,
	Renamed: map[string]string{
		"ssl-ca": "ca", "ssl_ca": "ca", "sslca": "ca", "ssl-cert": "cert", "ssl_cert": "cert", "ssl-key": "key", "ssl_key": "key",
		"unix_socket": "socket", "socketPath": "socket",
		// In Prisma, sslcert is the CA certificate. A URL that uses sslcert for a client
		// certificate also has sslkey, which is rejected.
		"sslcert": "ca",
	},
	TLS: map[string]urlparams.Values{
		"ssl-mode": mysqlModes, "ssl_mode": mysqlModes, "sslMode": mysqlModes, "sslmode": mysqlModes,

		"sslaccept":               prismaTLS,
		"useSSL":                  urlparams.Switch(urlparams.On, urlparams.Off),
		"requireSSL":              urlparams.Switch(urlparams.On, urlparams.Nothing),
		"verifyServerCertificate": urlparams.Switch(urlparams.VerifyCA, urlparams.NoChecks),
		"ssl_verify_cert":         urlparams.Switch(urlparams.VerifyCA, urlparams.NoChecks),
		"ssl_verify_identity":     urlparams.Switch(urlparams.VerifyFull, urlparams.NoName),
		"enabledTLSProtocols":     {"tlsv1.2": urlparams.Nothing, "tlsv1.2,tlsv1.3": urlparams.Nothing},
		"allowNativePasswords":    {"true": urlparams.Nothing, "1": urlparams.Nothing},
		"ssl": {
			"true": urlparams.On, `{"rejectunauthorized":true}`: urlparams.VerifyFull,
			"false": urlparams.Off, `{"rejectunauthorized":false}`: urlparams.SkipVerify,
			`{"minversion":"tlsv1.2","rejectunauthorized":true}`: urlparams.VerifyFull,
		},
	},
}

const mysqlPort = "3306"

func mysqlServer(u *backends.URL, _ time.Duration) (*server, error) {
	const example = "mysql://user@host:3306/database"

	c := mysql.NewConfig()
	c.User, c.DBName = u.User, strings.TrimPrefix(u.Path, "/")
	c.Net, c.Addr = "unix", u.Param("socket")
	c.MultiStatements = true
	c.Logger = &mysql.NopLogger{}
	c.ConnectionAttributes = "program_name:lockrun"

	switch info, err := os.Stat(c.Addr); {
	case c.User == "" || c.DBName == "":
		return nil, u.Wrong("the URL must name a user and a database", example)
	case err == nil && info.IsDir():
		return nil, u.Wrong("the socket parameter is a directory", "the path of the socket file, like socket=/run/mysqld/mysqld.sock")
	case c.Addr == "" && len(u.Hosts) != 1:
		return nil, u.Wrong("the URL must name exactly one host", example+", with the address of the primary server")
	case c.Addr == "":
		c.Net, c.Addr = "tcp", u.Addrs(mysqlPort)[0]
	}

	if err := setMySQLTLS(c, u); err != nil {
		return nil, err
	}

	open := connectMySQL
	if c.TLS == nil && u.Param("tls") == "" && isRemote(c.Addr) {
		open = new(mysqlTLSOffer).connect
	}

	gate := logins.New(u)
	connect := func(ctx context.Context) (made conn, err error) {
		current := c.Clone()
		current.TLS, err = secret.Current(c.TLS)
		if err != nil {
			return nil, err
		}

		err = gate.Do(ctx, c.Addr, func(login secret.Login) (err error) {
			current.Passwd = login.Password
			made, err = open(ctx, current)
			return err
		})

		return made, err
	}

	return &server{addr: c.Addr, database: c.DBName, connect: connect}, nil
}

func setMySQLTLS(c *mysql.Config, u *backends.URL) (err error) {
	switch mode := u.Param("tls"); {
	case mode == "" && u.Param("cert")+u.Param("key")+u.Param("server_name") != "":
		u.Query["tls"] = []string{"true"}
	case mode == "preferred":
		u.Query["tls"] = []string{"skip-verify"}
		c.AllowFallbackToPlaintext = u.Param("ca") == ""
	}

	c.TLS, err = u.OptionalTLS()
	if err != nil {
		return err
	}

	// PAM, LDAP and IAM authentication send the password in clear text, so by default allow them
	// only over a Unix socket or to a server with a verified certificate.
	c.AllowCleartextPasswords = c.Net == "unix"
	if c.TLS != nil {
		verified := !c.TLS.InsecureSkipVerify || c.TLS.RootCAs != nil
		c.AllowCleartextPasswords = c.AllowCleartextPasswords || verified
	}
	if asked := u.Param("allowCleartextPasswords"); asked != "" {
		c.AllowCleartextPasswords = asked == "true" || asked == "1"
	}

	if c.TLS == nil || c.TLS.ServerName != "" {
		return nil
	}
	if c.Net == "unix" && !c.TLS.InsecureSkipVerify {
		return u.Wrong("the server's certificate cannot be verified, because a Unix socket has no host name", "server_name=NAME, or disable TLS")
	}

	c.TLS.ServerName, _, _ = net.SplitHostPort(c.Addr)
	return nil
}

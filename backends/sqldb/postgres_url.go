package sqldb

import (
	"cmp"
	"crypto/tls"
	"errors"
	"maps"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/secret"
	"github.com/lockrun/lockrun/internal/storekit/urlparams"
)

// libpqParameters lists the parameters that are passed to pgconn, which would treat any other name
// as a server setting.
const libpqParameters = `host port dbname passfile service servicefile connect_timeout target_session_attrs
	options search_path application_name min_protocol_version max_protocol_version channel_binding require_auth
	sslmode sslrootcert sslcert sslkey sslpassword sslcertmode sslsni sslnegotiation ssl_min_protocol_version
	ssl_max_protocol_version krbsrvname sslcrl sslcrldir gssencmode requirepeer hostaddr`

// postgresParameters lists the accepted URL parameters: lockrun's own, and those of libpq, JDBC,
// Prisma, node-postgres and asyncpg.
var postgresParameters = urlparams.Table{
	Own:  []string{"sslmode", "sslrootcert", "tls", "ca", "cert", "key", "server_name", "socket", "table", "schema"},
	Kept: libpqParameters,
	Ignored: `client_encoding fallback_application_name keepalives keepalives_idle keepalives_interval keepalives_count
		tcp_user_timeout load_balance_hosts sslcompression pgbouncer supa connection_limit pool pool_timeout
		pool_max_conns pool_min_conns statement_cache_size prepareThreshold uselibpqcompat
		socket_timeout max_connection_lifetime max_idle_connection_lifetime pool_min_idle_conns pool_ping_timeout
		pool_max_conn_lifetime pool_max_conn_lifetime_jitter pool_max_conn_idle_time pool_health_check_period
		loginTimeout socketTimeout cancelSignalTimeout tcpKeepAlive loadBalanceHosts hostRecheckSeconds
		reWriteBatchedInserts defaultRowFetchSize stringtype`,
	Renamed: map[string]string{
		"currentSchema": "search_path", "ApplicationName": "application_name",
		"connectTimeout": "connect_timeout", "channelBinding": "channel_binding",
	},
	TLS: map[string]urlparams.Values{
		"sslaccept": prismaTLS,
		"sslmode": {
			"disable": urlparams.Off, "allow": urlparams.Nothing, "prefer": urlparams.Nothing,
			"require": urlparams.SkipVerify, "no-verify": urlparams.SkipVerify,
			"verify-ca": urlparams.VerifyCA, "verify-full": urlparams.VerifyFull,
		},
		"ssl": {
			"true": urlparams.On, "1": urlparams.On, "false": urlparams.Off, "0": urlparams.Off, "disable": urlparams.Off,
			"require": urlparams.SkipVerify, "verify-ca": urlparams.VerifyCA, "verify-full": urlparams.VerifyFull,
		},
		"targetServerType": { // only values that allow the primary, which lockrun selects anyway
			"primary": urlparams.Nothing, "master": urlparams.Nothing, "preferprimary": urlparams.Nothing, "any": urlparams.Nothing,
		},
	},
}

var prismaTLS = urlparams.Values{"strict": urlparams.VerifyFull, "accept_invalid_certs": urlparams.SkipVerify}

// sslModes lists libpq's sslmode values from weakest to strongest.
var sslModes = []string{"disable", "allow", "prefer", "require", "verify-ca", "verify-full"}

// postgresURL is a URL translated to libpq settings.
type postgresURL struct {
	*backends.URL
	settings map[string]string
	own      *tls.Config // from lockrun's own TLS parameters; nil if there are none

	// complete is set if the URL names the user, host and database. Environment variables then must
	// not redirect lockrun to a different lock table, because PGPORT and PGOPTIONS are often meant
	// for the job. The variables for TLS and the password still apply.
	complete bool
}

func readPostgresURL(u *backends.URL) (*postgresURL, error) {
	p := &postgresURL{URL: u, settings: map[string]string{"user": u.User, "dbname": strings.TrimPrefix(u.Path, "/")}}
	if err := p.readHosts(); err != nil {
		return nil, err
	}

	for _, name := range strings.Fields(libpqParameters) {
		p.settings[name] = cmp.Or(u.Param(name), p.settings[name])
	}
	maps.DeleteFunc(p.settings, func(_, value string) bool { return value == "" })

	p.complete = p.has("user") && p.has("host") && p.has("dbname") && !p.has("service")
	if p.complete {
		defaults := map[string]string{
			"port": "5432", "options": "", "search_path": "", "target_session_attrs": "any", "connect_timeout": "0",
		}
		maps.Copy(defaults, p.settings)
		p.settings = defaults
	}

	return p, p.readTLS()
}

func (p *postgresURL) has(name string) bool { return p.settings[name] != "" }

func (p *postgresURL) readHosts() error {
	var hosts, ports []string
	for _, addr := range p.Addrs("") {
		host, port, _ := net.SplitHostPort(addr)
		host, err := url.PathUnescape(host)
		if err != nil {
			return p.Wrong("the socket directory is not encoded correctly", "postgres://user@/database?host=/run/postgresql")
		}

		hosts, ports = append(hosts, host), append(ports, port)
	}

	p.settings["host"] = strings.Join(hosts, ",")
	if cmp.Or(ports...) != "" {
		p.settings["port"] = strings.Join(ports, ",")
	}

	if p.Param("socket") != "" { // a placeholder that the address method replaces
		p.settings["host"] = "/"
	}

	return nil
}

// readTLS merges lockrun's own TLS parameters into the settings. If sslmode is also given, the
// stronger mode wins.
func (p *postgresURL) readTLS() (err error) {
	mode := strings.ToLower(p.settings["sslmode"])
	if mode == "no-verify" { // used by node-postgres
		mode = "require"
	}

	p.own, err = p.OptionalTLS()
	if err != nil {
		return err
	}

	if p.Param("socket") != "" && p.Param("sslmode") == "" && p.own != nil {
		return p.Wrong("PostgreSQL does not support TLS on a Unix socket", "socket or tls, not both")
	}

	if own := p.ownMode(); slices.Index(sslModes, own) > slices.Index(sslModes, mode) {
		mode = own
	}
	if mode == "" && os.Getenv("PGSSLMODE") == "" && os.Getenv("PGREQUIRESSL") == "1" {
		mode = "require"
	}
	if mode != "" {
		p.settings["sslmode"] = mode
	}

	ca := cmp.Or(p.Param("ca"), p.settings["sslrootcert"], os.Getenv("PGSSLROOTCERT"))
	// With tls=true, trust the system's CAs rather than those in ~/.postgresql.
	if ca != "" || p.Param("tls") == "true" && p.Param("sslmode") == "" {
		p.settings["sslrootcert"] = ca
	}

	return nil
}

// ownMode returns the sslmode equivalent to lockrun's own TLS parameters, or "".
func (p *postgresURL) ownMode() string {
	switch {
	case p.own == nil && p.Param("tls") == "false":
		return "disable"
	case p.own == nil:
		return ""
	case !p.own.InsecureSkipVerify:
		return "verify-full"
	case p.own.VerifyConnection != nil:
		return "verify-ca"
	}

	return "require"
}

// silentOnTLS reports whether the URL is complete, and neither it nor the environment configures
// TLS.
func (p *postgresURL) silentOnTLS() bool {
	for name := range p.settings {
		if strings.HasPrefix(name, "ssl") || name == "channel_binding" {
			return false
		}
	}

	for _, variable := range os.Environ() {
		name, value, _ := strings.Cut(variable, "=")
		if value != "" && (strings.HasPrefix(name, "PGSSL") || name == "PGCHANNELBINDING" || name == "PGSERVICE") {
			return false
		}
	}

	return p.complete
}

// config returns the pgconn configuration, which also reflects libpq's environment variables and
// files. A non-empty sslmode overrides all other sources.
func (p *postgresURL) config(sslmode string) (*pgconn.Config, error) {
	// pgconn reads these files without a size limit.
	for _, name := range []string{"sslrootcert", "sslcert", "sslkey", "passfile", "servicefile"} {
		path, inURL := p.settings[name]
		if !inURL {
			path = os.Getenv(variableOf(name))
		}
		if err := secret.CheckSize(path); err != nil {
			return nil, p.unusable(err)
		}
	}

	var text strings.Builder
	quote := strings.NewReplacer(`\`, `\\`, `'`, `\'`)
	for name, value := range p.settings {
		text.WriteString(name + "='" + quote.Replace(value) + "' ")
	}
	if sslmode != "" {
		text.WriteString("sslmode=" + sslmode)
	}

	c, err := pgconn.ParseConfig(text.String())
	if err != nil {
		return nil, p.unusable(err)
	}
	if err := p.refuseUnsupported(c); err != nil {
		return nil, err
	}

	for _, host := range hostsOf(c) {
		p.adjustTLS(host.TLSConfig, unparsed(c, "ssl_min_protocol_version"), unparsed(c, "ssl_max_protocol_version"))
	}

	c.RuntimeParams = map[string]string{
		"application_name": cmp.Or(p.settings["application_name"], "lockrun"),
		"options":          c.RuntimeParams["options"],
		"search_path":      c.RuntimeParams["search_path"],
	}
	maps.DeleteFunc(c.RuntimeParams, func(_, value string) bool { return value == "" })

	return c, nil
}

// withoutTLS returns a copy of p for which pgconn reads no certificate files.
func (p *postgresURL) withoutTLS() *postgresURL {
	plain := *p
	plain.settings = maps.Clone(p.settings)
	maps.Copy(plain.settings, map[string]string{"sslmode": "disable", "sslrootcert": "", "sslcert": "", "sslkey": ""})

	return &plain
}

// passfile describes, for error messages, where libpq looks for a password.
func (p *postgresURL) passfile() string {
	service := cmp.Or(p.settings["service"], os.Getenv("PGSERVICE"))
	file := cmp.Or(p.settings["passfile"], os.Getenv("PGPASSFILE"), "~/.pgpass")
	if service != "" {
		return "the service " + service + " or " + file
	}

	return file
}

// unusable converts err to a usage error. It removes the connection string that pgconn quotes,
// which may contain a secret.
func (p *postgresURL) unusable(err error) error {
	if parse, ok := errors.AsType[*pgconn.ParseConfigError](err); ok {
		parse.ConnString = ""
	}

	return &backends.UsageError{
		What:   p.Scheme + " URL",
		Why:    strings.Join(strings.Fields(strings.TrimPrefix(err.Error(), "cannot parse ``: ")), " "),
		Remedy: "check the URL's parameters, and environment variables like PGSERVICE, PGSSLMODE and PGSSLROOTCERT",
	}
}

// unparsed returns a libpq setting that pgconn does not interpret, taken from the URL, the service
// file or the setting's environment variable.
func unparsed(c *pgconn.Config, name string) string {
	return cmp.Or(c.RuntimeParams[name], os.Getenv(variableOf(name)))
}

func variableOf(setting string) string {
	return "PG" + strings.ToUpper(strings.ReplaceAll(setting, "_", ""))
}

// refuseUnsupported rejects settings that pgconn would silently ignore although they secure the
// connection or select the server.
func (p *postgresURL) refuseUnsupported(c *pgconn.Config) error {
	for name, applies := range map[string]bool{
		"sslcrl":      c.TLSConfig != nil,
		"sslcrldir":   c.TLSConfig != nil,
		"requirepeer": filepath.IsAbs(c.Host),
		"gssencmode":  !slices.Contains([]string{"disable", "prefer"}, unparsed(c, "gssencmode")),
		"hostaddr":    !p.complete || p.has("hostaddr"),
	} {
		if applies && unparsed(c, name) != "" {
			return &backends.UsageError{
				What:   p.Scheme + " URL",
				Why:    "lockrun does not support " + name + " (" + variableOf(name) + ")",
				Remedy: "remove the setting from the URL and from lockrun's environment; if the job needs " + variableOf(name) + ", set it only inside the job",
			}
		}
	}

	return nil
}

var tlsVersions = map[string]uint16{
	"tlsv1": tls.VersionTLS10, "tlsv1.1": tls.VersionTLS11, "tlsv1.2": tls.VersionTLS12, "tlsv1.3": tls.VersionTLS13,
}

func (p *postgresURL) adjustTLS(c *tls.Config, minVersion, maxVersion string) {
	if c == nil {
		return
	}

	if strings.EqualFold(minVersion, "TLSv1.3") {
		c.MinVersion = tls.VersionTLS13
	}
	c.MaxVersion = tlsVersions[strings.ToLower(maxVersion)]

	if p.own != nil {
		c.ServerName = cmp.Or(p.own.ServerName, c.ServerName)
		c.Certificates = p.own.Certificates
		c.GetClientCertificate = p.own.GetClientCertificate
	}
}

// hostsOf returns the hosts that pgconn tries, in order. A host may appear twice, with and without
// TLS.
func hostsOf(c *pgconn.Config) []*pgconn.FallbackConfig {
	return append([]*pgconn.FallbackConfig{{Host: c.Host, Port: c.Port, TLSConfig: c.TLSConfig}}, c.Fallbacks...)
}

// addresses returns the distinct server addresses in c.
func (p *postgresURL) addresses(c *pgconn.Config) []string {
	var all []string
	for _, host := range hostsOf(c) {
		_, addr := pgconn.NetworkAddress(host.Host, host.Port)
		all = append(all, p.address(addr))
	}

	return slices.Compact(all)
}

// address returns the address to dial for addr. The socket parameter, if set, overrides addr and
// names either the socket or its directory.
func (p *postgresURL) address(addr string) string {
	socket := p.Param("socket")
	if info, err := os.Stat(socket); err == nil && info.IsDir() {
		return filepath.Join(socket, filepath.Base(addr))
	}

	return cmp.Or(socket, addr)
}

// portHint returns a remedy if PGPORT was ignored.
func (p *postgresURL) portHint() string {
	port, err := strconv.Atoi(os.Getenv("PGPORT"))
	written := p.Param("port") != "" || slices.ContainsFunc(p.Hosts, func(h string) bool { return strings.HasSuffix(h, ":5432") })
	if err != nil || port == 5432 || written || p.settings["port"] != "5432" || p.Param("socket") != "" {
		return ""
	}

	return "specify the port in the URL: PGPORT is ignored if the URL includes user, host and database"
}

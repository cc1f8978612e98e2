package redis

import (
	"cmp"
	"strconv"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/internal/scheme"
	"github.com/lockrun/lockrun/internal/storekit/secret"
	"github.com/lockrun/lockrun/internal/storekit/urlparams"
)

const example = "redis://host:6379/0, redis+sentinel://s1,s2,s3/mymaster or redis+cluster://h1,h2,h3"

// parameters returns the URL parameters accepted for a kind of deployment: lockrun's own, and those
// of redis-py, go-redis, ioredis and Lettuce.
func parameters(kind string) urlparams.Table {
	own := []string{"socket"}
	if kind == "sentinel" {
		own = []string{"sentinel_user", "sentinel_password_file"}
	}

	return urlparams.Table{
		Own:  append([]string{"tls", "ca", "cert", "key", "server_name", "prefix", "wait_replicas", "client_name"}, own...),
		Kept: "db",
		Ignored: `protocol family timeout dial_timeout read_timeout write_timeout socket_timeout socket_connect_timeout
			socket_keepalive max_retries min_retry_backoff max_retry_backoff retry_on_timeout health_check_interval
			decode_responses max_connections pool_size pool_timeout pool_fifo min_idle_conns max_idle_conns
			max_active_conns conn_max_idle_time conn_max_lifetime idle_timeout max_conn_age max_redirects retry_on_error`,
		Renamed: map[string]string{
			"ssl_ca_certs": "ca", "ssl_certfile": "cert", "ssl_keyfile": "key", "clientName": "client_name", "database": "db",
		},
		TLS: map[string]urlparams.Values{
			"ssl":                urlparams.Switch(urlparams.On, urlparams.Off),
			"skip_verify":        urlparams.Switch(urlparams.NoChecks, urlparams.Nothing),
			"ssl_check_hostname": urlparams.Switch(urlparams.VerifyFull, urlparams.NoName),
			"verifyPeer":         {"none": urlparams.NoChecks, "ca": urlparams.VerifyCA, "full": urlparams.VerifyFull},
			"ssl_cert_reqs": {
				"none": urlparams.SkipVerify, "optional": urlparams.On, "required": urlparams.On,
				"cert_none": urlparams.SkipVerify, "cert_optional": urlparams.On, "cert_required": urlparams.On,
			},
		},
	}
}

// Open returns the store for a redis://, redis+sentinel:// or redis+cluster:// URL, or the rediss
// equivalent for TLS. It does not use the network.
func Open(u *backends.URL, o backends.Options) (backends.Store, error) {
	if err := scheme.Check(u, "redis"); err != nil {
		return nil, err
	}

	protocol, kind, _ := strings.Cut(u.Scheme, "+")
	secure := urlparams.Nothing
	if protocol == "rediss" {
		secure = urlparams.On
	}

	u, err := parameters(kind).Translate(u, secure)
	if err != nil {
		return nil, err
	}

	s := &Store{
		name:     u.String(),
		prefix:   cmp.Or(u.Param("prefix"), "lockrun:"),
		kind:     kind,
		readOnly: o.ReadOnly,
		tags:     []string{""},
		masters:  map[string]master{},
		login:    login{url: u, name: u.Param("client_name")},
	}
	if err := cmp.Or(s.readHosts(u), s.readPath(u), s.readSettings(u)); err != nil {
		return nil, err
	}

	config, err := u.OptionalTLS()
	if protocol == "rediss" {
		config, err = u.TLS()
	}
	if err != nil {
		return nil, err
	}

	o = o.WithDefaults()
	logins, err := s.sentinelLogins(u, o.Timeout)
	if err != nil {
		return nil, err
	}

	s.servers = newClient(s.login, config, o)
	s.servers.needsMaster = kind == "sentinel" && !o.ReadOnly
	for _, l := range logins {
		s.sentinels = append(s.sentinels, newClient(l, config, o))
	}

	return s, nil
}

func (s *Store) readHosts(u *backends.URL) error {
	s.seeds = u.Addrs("6379")
	if s.kind == "sentinel" {
		s.seeds = u.Addrs("26379")
	}
	if socket := u.Param("socket"); socket != "" {
		s.name = "redis://" + secret.Mask(socket)
		s.seeds = append(s.seeds, socket)
	}
	if s.kind == "" && len(s.seeds) == 0 && u.Query["socket"] == nil {
		s.seeds = []string{"localhost:6379"}
	}

	switch {
	case len(s.seeds) == 0, s.kind == "" && len(s.seeds) > 1:
		return u.Wrong("the URL must name exactly one server", example)
	case s.kind == "":
		s.masters[""] = master{addr: s.seeds[0]}
	case s.kind == "cluster":
		s.tags = clusterTags()
	}

	return nil
}

// readPath parses the Sentinel master name and the database number.
func (s *Store) readPath(u *backends.URL) error {
	path := strings.Split(strings.Trim(u.Path, "/")+"/", "/")
	if s.kind == "sentinel" {
		s.service, path = path[0], path[1:]
		if s.service == "" {
			return u.Wrong("the URL must name the master", example)
		}
	}

	db, err := strconv.Atoi(cmp.Or(u.Param("db"), path[0], "0"))
	if err != nil || db < 0 || db > 0 && s.kind == "cluster" {
		return u.Wrong("the path or db parameter is not a valid database number", example)
	}

	s.login.db = db
	return nil
}

func (s *Store) readSettings(u *backends.URL) error {
	if strings.ContainsFunc(s.login.name, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return u.Wrong("Redis does not allow spaces or special characters in client_name", "client_name=lockrun-web-1")
	}

	replicas, err := strconv.Atoi(cmp.Or(u.Param("wait_replicas"), "0"))
	if err != nil || replicas < 0 {
		return u.Wrong("wait_replicas is not a number", "wait_replicas=1")
	}

	s.replicas = replicas
	return nil
}

// sentinelLogins returns the credentials to try on a Sentinel, in order. Without
// sentinel_password_file, the first attempt is unauthenticated and the second uses the master's
// credentials.
func (s *Store) sentinelLogins(u *backends.URL, timeout time.Duration) ([]login, error) {
	const example = "sentinel_password_file=/etc/lockrun/sentinel.pass"
	own := &backends.URL{User: u.Param("sentinel_user"), PasswordFile: u.Param("sentinel_password_file")}

	switch {
	case s.kind != "sentinel":
		return nil, nil
	case own.PasswordFile == "" && own.User != "":
		return nil, u.Wrong("sentinel_user has no password", example)
	case own.PasswordFile == "":
		return []login{{url: own, name: s.login.name}, {url: u, name: s.login.name}}, nil
	}

	text, err := secret.ReadWithin(own.PasswordFile, 1<<20, max(timeout, time.Second))
	if err != nil {
		return nil, u.Wrong("sentinel_password_file cannot be read: "+err.Error(), example)
	}

	own.Password = backends.TrimPassword(string(text))
	secret.InheritLogins(own, u)
	return []login{{url: own, name: s.login.name, optional: true}}, nil
}

package redis

import (
	"cmp"
	"fmt"
	"os"
	"strconv"
	"strings"

	"github.com/lockrun/lockrun/backends"
)

const example = "redis://host:6379/0, redis+sentinel://s1,s2,s3/mymaster or redis+cluster://h1,h2,h3"

// Open does not use the network.
func Open(u *backends.URL, o backends.Options) (backends.Store, error) {
	scheme, kind, _ := strings.Cut(u.Scheme, "+")
	port, own, path := "6379", "socket", strings.Split(strings.Trim(u.Path, "/")+"/", "/")
	if kind == "sentinel" {
		port, own = "26379", "sentinel_password_file"
	}
	if err := u.Only("tls", "ca", "cert", "key", "server_name", "prefix", "wait_replicas", own); err != nil {
		return nil, err
	}
	named := *u
	if u.Password == "" {
		named.User = "" // redis-cli reads redis://word@host as a password
	}
	s := &Store{name: named.String(), prefix: cmp.Or(u.Param("prefix"), "lockrun:"), kind: kind, readOnly: o.ReadOnly, tags: []string{""}, guides: u.Addrs(port),
		masters: map[string]master{}, servers: newClient(o.WithDefaults().Timeout)}
	if socket := u.Param("socket"); socket != "" {
		s.name, s.guides = "redis://"+socket, append(s.guides, socket)
	}
	s.guide = s.servers
	switch {
	case len(s.guides) == 0, kind == "" && len(s.guides) > 1:
		return nil, u.Wrong("it does not name one server", example)
	case kind == "":
		s.masters[""] = master{addr: s.guides[0]}
	case kind == "cluster":
		s.tags = nil
		for i := range 64 {
			s.tags = append(s.tags, fmt.Sprintf("{%02x}", i))
		}
	case path[0] == "":
		return nil, u.Wrong("it does not name the master", example)
	default:
		s.service, path = path[0], path[1:]
		s.guide = newClient(o.WithDefaults().Timeout)
	}
	if err := s.configure(u, path[0]); err != nil {
		return nil, err
	}
	var err error
	if s.servers.TLSConfig, err = u.OptionalTLS(); scheme == "rediss" {
		s.servers.TLSConfig, err = u.TLS()
	}
	s.guide.TLSConfig = s.servers.TLSConfig
	return s, err
}

// configure reads logins and numbers.
func (s *Store) configure(u *backends.URL, db string) (err error) {
	if n := u.Param("wait_replicas"); n != "" {
		if s.replicas, err = strconv.Atoi(n); err != nil || s.replicas < 0 {
			return u.Wrong("wait_replicas is not a number", "wait_replicas=1")
		}
	}
	s.servers.Username, s.servers.Password = u.User, u.Password
	if db != "" {
		n, err := strconv.ParseUint(db, 10, 16)
		if err != nil || n > 0 && s.kind == "cluster" {
			return u.Wrong("its path is not the number of a database", example)
		}
		s.servers.DB = int(n)
	}
	if file := u.Param("sentinel_password_file"); file != "" {
		text, err := os.ReadFile(file)
		if err != nil {
			return u.Wrong("sentinel_password_file cannot be read: "+err.Error(), "sentinel_password_file=/etc/lockrun/sentinel.pass")
		}
		s.guide.Password = strings.TrimRight(string(text), "\r\n")
	}
	return nil
}

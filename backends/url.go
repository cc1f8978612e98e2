package backends

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/lockrun/lockrun/internal/storekit/secret"
)

// URL is a parsed backend URL; see [ParseURL]. It is used instead of net/url, which cannot parse
// lists of hosts and silently misparses some passwords.
type URL struct {
	Scheme      string              // lower case: "redis+sentinel"
	User        string              // decoded
	Password    string              // decoded; never printed
	HasPassword bool                // the URL contains a password, possibly an empty one
	Hosts       []string            // as written: "h1:6379", "[::1]:6379"; nil if there is none
	Path        string              // decoded, with its leading slash; "" if there is none
	Query       map[string][]string // decoded

	// PasswordFile is the file from which Password was read, if any. See [URL.CurrentPassword].
	PasswordFile string

	//lint:ignore U1000 package secret reaches it through a promoted method
	hiddenOrigin
}

// hiddenOrigin lets the lockrun command reload a password from its config file without adding to
// the public API.
type hiddenOrigin = secret.Hidden

// ParseURL parses a URL of the form
// scheme://[user[:password]@]host[,host...][/path][?name=value&...]. If raw is invalid, it returns
// a *UsageError that contains nothing that could be a secret.
//
// ParseURL rejects passwords with unencoded special characters. They make the URL ambiguous, and
// part of the password could be sent to a DNS server as a host name. For PostgreSQL and MySQL, it
// also rejects a secret parameter after the wrong separator, as in /database&password=SECRET.
//
// Scheme aliases are normalised: valkey becomes redis, mariadb becomes mysql, and jdbc:postgresql
// and postgresql+psycopg2 become postgresql. These three stores also accept credentials in the user
// and password parameters.
func ParseURL(raw string) (*URL, error) {
	if isSQLiteName(raw) {
		return &URL{Scheme: "sqlite", Path: strings.TrimPrefix(raw, "sqlite:"), Query: url.Values{}}, nil
	}

	if isTableARN(raw) {
		return nil, &UsageError{What: "backend URL", Why: "an ARN is not a valid URL", Remedy: "use dynamodb://TABLE?region=REGION&account=NUMBER"}
	}

	scheme, rest, found := strings.Cut(strings.TrimPrefix(raw, "jdbc:"), "://")
	if !found || !validScheme(scheme) {
		return nil, noScheme(raw)
	}
	u := &URL{Scheme: usualScheme(scheme)}

	front, query, _ := strings.Cut(rest, "?")
	authority, path, found := strings.Cut(front, "/")
	if found {
		path = "/" + path
	}
	login, hosts, hasLogin := strings.Cut(authority, "@")
	if !hasLogin {
		login, hosts = "", authority
	}

	decoded := u.decode(login, path, query)
	strayAt := strings.Contains(hosts, "@") || authority != "" && strings.Contains(path+query, "@")
	if !decoded || strayAt || strings.ContainsFunc(rest, neverRaw) {
		return nil, u.wrong("a special character is not percent-encoded",
			"use %40 for '@', %23 for '#', %2F for '/' and %25 for '%' in the user name, password and path, or keep the password in a password_file")
	}

	if (u.isPostgres() || u.Scheme == "mysql") && u.hasMisplacedSecret(hosts) { // the server's errors would repeat it
		return nil, u.wrong("a password or token follows the wrong separator", "begin the parameters with '?', and separate them with '&'")
	}

	if u.isDatabase() {
		u.takeLoginParameters(query)
	}
	if u.Scheme == "mysql" {
		hosts = u.takeGoAddress(hosts)
	}
	if u.hasSecondScheme(hosts) {
		return nil, u.Wrong("the URL contains a second scheme", "only host:port after "+u.Scheme+"://, and add ?tls=true for TLS")
	}

	if hosts != "" || hasLogin && !u.isDatabase() { // a database may use a Unix socket instead
		u.Hosts = strings.Split(hosts, ",")
	}

	return u, u.checkHosts(hasLogin)
}

// isSQLiteName reports whether raw has the form sqlite:/path, which is how the history names that
// store. The path is not percent-encoded.
func isSQLiteName(raw string) bool {
	oneSlash := strings.HasPrefix(raw, "sqlite:/") && !strings.HasPrefix(raw, "sqlite://")
	return oneSlash && utf8.ValidString(raw) && !strings.ContainsFunc(raw, isControl) && !strings.Contains(raw, "?")
}

// isTableARN reports whether raw is the ARN of a DynamoDB table, with or without a dynamodb://
// prefix.
func isTableARN(raw string) bool {
	return strings.HasPrefix(strings.TrimPrefix(raw, "dynamodb://"), "arn:") && strings.Contains(raw, ":dynamodb:")
}

// noScheme returns the error for a string without a scheme, and suggests the URL that was probably
// meant.
func noScheme(raw string) error {
	remedy := "use scheme://host/path"
	switch {
	case strings.Contains(raw, "tcp("), strings.Contains(raw, "unix("):
		remedy = "use mysql://user@host:3306/database"
	case strings.Contains(raw, "dbname="):
		remedy = "use postgres://user@host:5432/database"
	case strings.HasPrefix(raw, "sqlite:"):
		remedy = "use sqlite:///path, with three slashes"
	}

	return &UsageError{What: "backend URL", Why: "the URL must begin with a scheme like sqlite:// or redis://", Remedy: remedy}
}

// usualScheme returns the canonical form of a scheme. For SQL databases it drops any "+" suffix,
// which only names a client library.
func usualScheme(scheme string) string {
	scheme = strings.ToLower(scheme)

	switch store, _, _ := strings.Cut(scheme, "+"); store {
	case "postgres", "postgresql":
		return store
	case "mysql", "mysql2", "mariadb":
		return "mysql"
	case "valkey", "valkeys":
		return strings.Replace(scheme, "valkey", "redis", 1)
	}

	return scheme
}

func (u *URL) isPostgres() bool { return u.Scheme == "postgres" || u.Scheme == "postgresql" }

// isDatabase reports whether the scheme is also used by other programs, whose URL conventions
// lockrun accepts.
func (u *URL) isDatabase() bool {
	return u.isPostgres() || u.Scheme == "mysql" || strings.HasPrefix(u.Scheme, "redis")
}

// hasMisplacedSecret reports whether any part of u but a secret contains a secret parameter.
func (u *URL) hasMisplacedSecret(hosts string) bool {
	for name, values := range u.Query {
		misplaced := func(value string) bool { return isMisplacedInParameter(name, value) }
		if !secret.IsParameter(name) && slices.ContainsFunc(values, misplaced) {
			return true
		}
	}
	return slices.ContainsFunc([]string{u.User, hosts, u.Path}, secret.IsMisplacedIn)
}

// isMisplacedInParameter reports whether a parameter's value contains a misplaced secret. In
// PostgreSQL's options, as in "-c app.token=1", a blank is the correct separator.
func isMisplacedInParameter(name, value string) bool {
	if name == "options" {
		return slices.ContainsFunc(strings.Fields(value), secret.IsMisplacedIn)
	}
	return secret.IsMisplacedIn(value)
}

// takeLoginParameters moves credentials from u.Query to u.User and u.Password. As in libpq, they
// override the credentials before the host, and "+" does not mean a space.
func (u *URL) takeLoginParameters(query string) {
	values, _ := url.ParseQuery(strings.ReplaceAll(query, "+", "%2B")) // already validated by decode

	u.User = cmp.Or(values.Get("user"), values.Get("username"), u.User)
	if values.Has("password") {
		u.Password, u.HasPassword = values.Get("password"), true
	}

	for _, name := range []string{"user", "username", "password"} {
		delete(u.Query, name)
	}
}

// takeGoAddress parses the addresses tcp(host:port) and unix(/socket) of Go's MySQL driver. It
// returns the host list.
func (u *URL) takeGoAddress(hosts string) string {
	if strings.LastIndex(hosts, "tcp(") == 0 {
		return strings.TrimSuffix(hosts[len("tcp("):], ")")
	}

	socket, database, found := strings.Cut(u.Path, ")/")
	if hosts != "unix(" || !found {
		return hosts
	}

	u.Path = "/" + database
	u.Query["socket"] = append(u.Query["socket"], socket)

	return ""
}

// hasSecondScheme reports whether an etcd or Kafka address was pasted with its own scheme, as in
// etcd://https://host.
func (u *URL) hasSecondScheme(hosts string) bool {
	schemes := []string{"http:", "https:", "plaintext:", "ssl:", "sasl_plaintext:", "sasl_ssl:"}
	pasted := slices.Contains(schemes, strings.ToLower(hosts)) && strings.HasPrefix(u.Path, "//")

	return pasted && (u.Scheme == "etcd" || u.Scheme == "kafka")
}

func validScheme(s string) bool {
	return s != "" && strings.Trim(strings.ToLower(s), "abcdefghijklmnopqrstuvwxyz0123456789+-.") == ""
}

// neverRaw reports whether r must be percent-encoded in every part of a URL.
func neverRaw(r rune) bool { return r == '#' || r == ' ' || r == utf8.RuneError || isControl(r) }

// decode unescapes the parts of a URL. It rejects NUL bytes, since most servers are written in C.
func (u *URL) decode(login, path, query string) bool {
	if strings.ContainsFunc(login, func(r rune) bool { return r >= utf8.RuneSelf || strings.ContainsRune(`"<>[]\^{|}`+"`", r) }) {
		return false
	}
	var errs [4]error
	name, password, found := strings.Cut(login, ":")
	u.HasPassword = found
	u.User, errs[0] = url.PathUnescape(name)
	u.Password, errs[1] = url.PathUnescape(password)
	u.Path, errs[2] = url.PathUnescape(path)
	u.Query, errs[3] = url.ParseQuery(query)
	all := u.User + u.Password + u.Path + fmt.Sprint(u.Query)
	return errors.Join(errs[:]...) == nil && !strings.Contains(all, "\x00") && utf8.ValidString(all)
}

// checkHosts accepts name, name:port, [address] and [address]:port. Its errors never quote a host,
// which may be part of a misparsed password.
func (u *URL) checkHosts(login bool) error {
	for _, h := range u.Hosts {
		name, port := h, ""
		if i := strings.LastIndexByte(h, ':'); i > strings.IndexByte(h, ']') {
			name, port = h[:i], h[i+1:]
		}
		if u.isPostgres() && strings.HasPrefix(strings.ToUpper(name), "%2F") { // a Unix socket directory
			name = strings.ReplaceAll(name, "%", "")
		}
		if u.isPostgres() && name == "" && port != "" { // the host comes from a parameter or the environment
			name = "host"
		}

		n, err := strconv.Atoi(port)
		address, isAddress := strings.CutPrefix(name, "[")
		if isAddress {
			address, isAddress = strings.CutSuffix(address, "]")
		}
		switch {
		case port != "" && (err != nil || n < 1 || n > 65535) && !u.isProject(h):
			return u.wrongHost("the port must be a number from 1 to 65535", login)
		case address == "" || strings.ContainsAny(address, "[]%\\\"<>^`{|}") || strings.Contains(address, ":") && !isAddress:
			return u.wrongHost("each host must have the form name, name:port or [address]:port", login)
		}
	}
	return nil
}

// isProject reports whether h is a domain-scoped Google Cloud project ID, like example.com:project.
func (u *URL) isProject(h string) bool { return u.Scheme == "firestore" && strings.Contains(h, ".") }

func (u *URL) wrongHost(why string, login bool) error {
	remedy := "correct the URL"
	if login {
		remedy = "correct the URL; if the password contains special characters, percent-encode them, like %40 for '@'"
	}
	return u.wrong(why, remedy)
}

// Only returns a *UsageError if the URL has a query parameter that is repeated or is not listed in
// known.
func (u *URL) Only(known ...string) error {
	for _, name := range slices.Sorted(maps.Keys(u.Query)) {
		if !slices.Contains(known, name) {
			return u.wrong(fmt.Sprintf("unknown parameter %.40q", name), "supported parameters: "+cmp.Or(strings.Join(known, ", "), "none"))
		}
		if len(u.Query[name]) > 1 {
			return u.wrong("parameter "+name+" is given more than once", "remove the duplicate")
		}
	}
	return nil
}

// Param returns the value of a query parameter, or "" if it is absent.
func (u *URL) Param(name string) string { return url.Values(u.Query).Get(name) }

// String returns the URL without its password and query, for use in messages.
func (u *URL) String() string {
	s := u.Scheme + "://"
	if u.User != "" && !u.userMayBeSecret() {
		s += url.PathEscape(secret.Mask(u.User)) + "@"
	}

	path := u.Path
	if u.Scheme != "sqlite" {
		path = secret.Mask(path)
	}

	path = (&url.URL{Path: path}).EscapedPath()
	if u.User != "" || u.Hosts != nil { // a raw "@" could then be read as the end of a password
		path = strings.ReplaceAll(path, "@", "%40")
	}

	s += strings.Join(u.maskedHosts(), ",")
	if secret.IsMisplacedIn(s) {
		return secret.Mask(s)
	}
	return s + path
}

// maskedHosts returns u.Hosts without misplaced secrets. A host that contains one cannot be
// resolved either way, but the other hosts of a list still work. A later host without a port is
// masked too, because it may be the rest of a secret that contains a comma.
func (u *URL) maskedHosts() (all []string) {
	inSecret := false
	for _, h := range u.Hosts {
		masked := secret.Mask("," + h)[1:]
		if _, _, err := net.SplitHostPort(h); err != nil && inSecret {
			masked = "..."
		}

		inSecret = inSecret || secret.IsMisplacedIn(","+h)
		all = append(all, masked)
	}
	return all
}

// userMayBeSecret reports whether WORD in scheme://WORD@host may be a password or token. That is
// the case for Redis and NATS, and is assumed for unknown schemes.
func (u *URL) userMayBeSecret() bool {
	alwaysUser := []string{"postgres", "postgresql", "mysql", "kafka", "zookeeper", "etcd"}
	return u.Password == "" && !slices.Contains(alwaysUser, u.Scheme)
}

// WithoutSecrets returns raw without its passwords and tokens, for use in the job's environment.
// The rest is preserved, so the result names the same store. That includes a secret that the wrong
// separator has made part of the host, path or prefix. It returns "" if raw cannot be parsed.
func WithoutSecrets(raw string) string {
	u, err := ParseURL(raw)
	if err != nil {
		return ""
	}
	if isSQLiteName(raw) {
		return raw
	}

	front, query, _ := strings.Cut(raw, "?")
	scheme, rest, _ := strings.Cut(front, "://")
	if login, place, found := strings.Cut(rest, "@"); found && !strings.Contains(login, "/") {
		user, _, _ := strings.Cut(login, ":")
		if u.userMayBeSecret() {
			user = ""
		}
		front = scheme + "://" + user + "@" + place
	}

	query = withoutSecretParameters(query)
	if query == "" {
		return front
	}

	return front + "?" + query
}

// withoutSecretParameters expects a query that ParseURL has accepted.
func withoutSecretParameters(query string) string {
	var kept []string
	for pair := range strings.SplitSeq(query, "&") {
		rawName, rawValue, _ := strings.Cut(pair, "=")
		name, _ := url.QueryUnescape(rawName)
		value, _ := url.QueryUnescape(rawValue)
		if secret.IsParameter(name) {
			continue
		}

		switch {
		case name == "endpoint" && strings.ContainsAny(value, "@?"): // a nested URL may contain secrets too
			pair = rawName + "=" + url.QueryEscape(secret.Mask(cmp.Or(WithoutSecrets(value), "...")))
		case name != "prefix" && isMisplacedInParameter(name, value):
			pair = rawName + "=" + url.QueryEscape(secret.Mask(value))
		}
		kept = append(kept, pair)
	}

	return strings.Join(kept, "&")
}

// Redact returns raw without its password and query, for use in messages. If raw cannot be parsed,
// only its scheme is kept.
func Redact(raw string) string {
	u, err := ParseURL(raw)
	if err == nil {
		return u.String()
	}
	if scheme, _, found := strings.Cut(raw, "://"); found && validScheme(scheme) {
		return strings.ToLower(scheme) + "://..."
	}
	return "..."
}

// Addrs returns the URL's hosts as host:port addresses, using port as the default.
func (u *URL) Addrs(port string) []string {
	all := make([]string, len(u.Hosts))
	for i, h := range u.maskedHosts() {
		h = strings.TrimSuffix(h, ":")
		if _, _, err := net.SplitHostPort(h); err != nil {
			h = net.JoinHostPort(strings.Trim(h, "[]"), port)
		}
		all[i] = h
	}
	return all
}

// Wrong returns a *UsageError that explains why the URL is invalid and suggests example instead.
func (u *URL) Wrong(why, example string) error { return u.wrong(why, "use "+example) }

func (u *URL) wrong(why, remedy string) error {
	return &UsageError{What: u.Scheme + " URL", Why: secret.MaskInMessage(u.String(), why), Remedy: remedy}
}

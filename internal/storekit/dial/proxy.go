package dial

import (
	"errors"
	"net/http"
	"net/url"
	"strings"
)

// ErrProxyURL rejects a proxy URL whose credentials were not parsed as such. It does not quote the
// URL, because any part of it may belong to the password.
var ErrProxyURL = errors.New("the proxy URL is malformed (percent-encode any special characters in its credentials)")

// ProxyFunc is the type of http.Transport's Proxy field.
type ProxyFunc = func(*http.Request) (*url.URL, error)

// CheckedProxy wraps proxy so that it returns [ErrProxyURL] for a URL with an "@" after its host.
//
// An unescaped "/", "?" or "#" in a password ends the host early, so http://user:123/x@proxy has
// the host "user:123". Dialing that host would disclose it in DNS queries and error messages.
func CheckedProxy(proxy ProxyFunc) ProxyFunc {
	return func(r *http.Request) (*url.URL, error) {
		u, err := proxy(r)
		if u != nil && strings.Contains(u.RequestURI()+u.Fragment, "@") {
			return nil, ErrProxyURL
		}

		return u, err
	}
}

package dial

import (
	"net/http"
	"net/url"
	"testing"
)

func TestCheckedProxy(t *testing.T) {
	for raw, want := range map[string]error{
		"http://proxy:3128":             nil,
		"http://user:a%2Fb@proxy:3128/": nil,
		"socks5://me@corp:p@ss@proxy":   nil,

		"http://user:123/x@proxy":       ErrProxyURL,
		"http://user:123?x@proxy":       ErrProxyURL,
		"http://user:123#x@proxy":       ErrProxyURL,
		"http://user:p@ss/x@proxy":      ErrProxyURL,
		"user:pass/x@proxy":             ErrProxyURL,
		"http://http://user:pa/x@proxy": ErrProxyURL, // net/http adds a scheme if it cannot parse a URL
	} {
		u, err := url.Parse(raw)
		if err != nil {
			t.Fatal(err)
		}

		if got, err := CheckedProxy(http.ProxyURL(u))(nil); err != want || (got == u) != (want == nil) {
			t.Errorf("%s: got %v, %v", raw, got, err)
		}
	}
}

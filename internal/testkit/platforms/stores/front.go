package main

import (
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"time"
)

// answer is an error as a vendor documents it.
type answer struct {
	status int
	body   string
}

func (a answer) send(w http.ResponseWriter) {
	w.WriteHeader(a.status)
	fmt.Fprint(w, a.body)
}

// vendor is how a cloud service refuses a request.
type vendor struct {
	unavailable, wrongKey, noWrites answer

	isWrite func(*http.Request) bool
	admit   func(*http.Request) // gives a request the login that the emulator wants; may be nil
}

// front is a mock before an emulator, which checks no key, has no TLS, and forgets its data in a restart.
type front struct {
	*httptest.Server
	vendor
	host *host

	key                  atomic.Value // the one that is valid
	down, starting, full atomic.Bool
}

var silent = log.New(io.Discard, "", 0)

// startFront speaks TLS. The host trusts it through SSL_CERT_FILE.
func startFront(h *host, emulator string, v vendor) *front {
	f := &front{vendor: v, host: h}
	f.key.Store(oldSecret)

	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: emulator})
	proxy.ErrorLog = silent
	f.Server = httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !f.refuses(w, r) {
			r.Host = emulator
			proxy.ServeHTTP(w, r)
		}
	}))

	certs, _ := h.certify(certificate)
	f.TLS = &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
		pair, err := tls.LoadX509KeyPair(certs.File, certs.KeyFile)
		return &tls.Config{Certificates: []tls.Certificate{pair}}, err
	}}
	f.Config.ErrorLog = silent
	f.StartTLS()
	h.Cleanup(f.Close)

	h.env = append(h.env, "SSL_CERT_FILE="+h.trusted.File)
	return f
}

func (f *front) refuses(w http.ResponseWriter, r *http.Request) bool {
	switch {
	case f.down.Load():
		panic(http.ErrAbortHandler) // it closes the connection
	case f.starting.Load():
		f.unavailable.send(w)
	case !f.accepts(r.Header.Get("Authorization")):
		f.wrongKey.send(w)
	case f.full.Load() && f.isWrite(r):
		f.noWrites.send(w)
	default:
		if f.admit != nil {
			f.admit(r)
		}
		return false
	}

	return true
}

// accepts reports whether a header or a token names the key that is valid.
func (f *front) accepts(login string) bool { return strings.Contains(login, f.key.Load().(string)) }

// event returns an event of the service. putKey writes a key into the host's credentials.
func (f *front) event(k kind, putKey func(string)) event {
	putKey(oldSecret)

	comeBack := func() {
		f.starting.Store(true)
		f.down.Store(false)
		time.Sleep(3 * time.Second)
		f.starting.Store(false)
	}

	return map[kind]event{
		restart:     {begin: func() { f.down.Store(true) }, end: comeBack},
		password:    {begin: func() { f.key.Store(newSecret) }, end: func() { putKey(newSecret) }},
		certificate: f.host.newAuthority(f.CloseClientConnections),
		writes:      {begin: func() { f.full.Store(true) }, end: func() { f.full.Store(false) }},
	}[k]
}

// serveTokens is the token service of Google and of Microsoft. It gives a token for the key that is valid.
func (f *front) serveTokens(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")

	switch key := r.FormValue("refresh_token") + r.FormValue("client_assertion"); {
	case strings.HasSuffix(r.URL.Path, "/openid-configuration"):
		fmt.Fprintf(w, `{"token_endpoint":"%[1]s/token","authorization_endpoint":"%[1]s/authorize","issuer":"%[1]s/v2.0"}`,
			"https://"+r.Host+"/tenant")
	case f.accepts(key):
		fmt.Fprintf(w, `{"access_token":%q,"token_type":"Bearer","expires_in":3599}`, key)
	default:
		answer{http.StatusBadRequest, `{"error":"invalid_grant","error_description":"Token has been expired or revoked."}`}.send(w)
	}
}

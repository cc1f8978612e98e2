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

// errorResponse is an HTTP error in the format that a vendor documents.
type errorResponse struct {
	status int
	body   string
}

func (a errorResponse) send(w http.ResponseWriter) {
	w.WriteHeader(a.status)
	fmt.Fprint(w, a.body)
}

// vendor describes how a cloud service rejects requests.
type vendor struct {
	unavailable, wrongKey, noWrites errorResponse

	isWrite   func(*http.Request) bool
	authorize func(*http.Request) // adds the credentials that the emulator expects; may be nil
}

// faultProxy is a reverse proxy that simulates the faults of a cloud service. The emulator behind
// it cannot do that, because it checks no credentials, has no TLS, and loses its data on restart.
type faultProxy struct {
	*httptest.Server
	vendor
	host *host

	key                  atomic.Value // the currently valid key
	down, starting, full atomic.Bool
}

var silent = log.New(io.Discard, "", 0)

// startFaultProxy starts a TLS proxy in front of emulator, and makes h trust its certificate
// through SSL_CERT_FILE.
func startFaultProxy(h *host, emulator string, v vendor) *faultProxy {
	f := &faultProxy{vendor: v, host: h}
	f.key.Store(oldSecret)

	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: emulator})
	proxy.ErrorLog = silent
	f.Server = httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !f.refuses(w, r) {
			r.Host = emulator
			proxy.ServeHTTP(w, r)
		}
	}))

	certs, _ := h.setUpTLS(certificate)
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

func (f *faultProxy) refuses(w http.ResponseWriter, r *http.Request) bool {
	switch {
	case f.down.Load():
		panic(http.ErrAbortHandler) // closes the connection
	case f.starting.Load():
		f.unavailable.send(w)
	case !f.accepts(r.Header.Get("Authorization")):
		f.wrongKey.send(w)
	case f.full.Load() && f.isWrite(r):
		f.noWrites.send(w)
	default:
		if f.authorize != nil {
			f.authorize(r)
		}
		return false
	}

	return true
}

// accepts reports whether credential, a header or a token, contains the valid key.
func (f *faultProxy) accepts(credential string) bool {
	return strings.Contains(credential, f.key.Load().(string))
}

// event returns the simulated event of kind k. putKey writes a key to the host's credentials file.
func (f *faultProxy) event(k kind, putKey func(string)) event {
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
		certificate: f.host.rotateCA(f.CloseClientConnections),
		writes:      {begin: func() { f.full.Store(true) }, end: func() { f.full.Store(false) }},
	}[k]
}

// serveTokens mocks the OAuth token endpoints of Google and Microsoft. It issues a token only for
// the valid key.
func (f *faultProxy) serveTokens(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")

	switch key := r.FormValue("refresh_token") + r.FormValue("client_assertion"); {
	case strings.HasSuffix(r.URL.Path, "/openid-configuration"):
		fmt.Fprintf(w, `{"token_endpoint":"%[1]s/token","authorization_endpoint":"%[1]s/authorize","issuer":"%[1]s/v2.0"}`,
			"https://"+r.Host+"/tenant")
	case f.accepts(key):
		fmt.Fprintf(w, `{"access_token":%q,"token_type":"Bearer","expires_in":3599}`, key)
	default:
		errorResponse{http.StatusBadRequest, `{"error":"invalid_grant","error_description":"Token has been expired or revoked."}`}.send(w)
	}
}

package azureauth

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends/internal/cloudauth"
	"github.com/lockrun/lockrun/backends/internal/cloudauth/authtest"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

func TestMain(m *testing.M) { testserver.WithoutClouds(m.Run) }

// serveAzure fakes the token service and App Service's identity endpoint.
func serveAzure(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")

	switch {
	case strings.HasSuffix(r.URL.Path, "/openid-configuration"):
		fmt.Fprintf(w, `{"token_endpoint":"%[1]s/token","authorization_endpoint":"%[1]s/authorize","issuer":"%[1]s/v2.0"}`,
			"https://"+r.Host+"/tenant")
	case r.FormValue("client_assertion") == "jwt" || r.FormValue("client_secret") == "right":
		fmt.Fprint(w, `{"access_token":"client","expires_in":3599}`)
	case r.Header.Get("X-Identity-Header") == "right":
		fmt.Fprintf(w, `{"access_token":"app","expires_on":"%d"}`, time.Now().Add(time.Hour).Unix())
	default:
		w.WriteHeader(http.StatusUnauthorized)
		fmt.Fprint(w, `{"error":"invalid_client","error_description":"Not known.\r\nTrace ID: 1"}`)
	}
}

func TestAzureCredentials(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(serveAzure))
	defer server.Close()
	defer func(was *http.Transport) { cloudauth.Transport = was }(cloudauth.Transport)
	cloudauth.Transport = server.Client().Transport.(*http.Transport)
	authtest.Setenv(t, "AZURE_AUTHORITY_HOST="+server.URL+" IDENTITY_ENDPOINT="+server.URL)

	loggedIn, loggedOut := t.TempDir(), t.TempDir()
	authtest.Put(t, loggedIn+"/az", "#!/bin/sh\necho '{\"accessToken\":\"cli\",\"expires_on\":4000000000}'")
	authtest.Put(t, loggedOut+"/az", "#!/bin/sh\necho the login has expired >&2; exit 1")
	const connection, tenant = "AZURE_STORAGE_CONNECTION_STRING=", "AZURE_TENANT_ID=tenant "
	const sas = connection + "SharedAccessSignature=sig=2;BlobEndpoint="

	for _, c := range []struct{ env, want, endpoint string }{
		{env: connection + "AccountName=a;AccountKey=a2V5;EndpointSuffix=x", want: "SharedKey a:", endpoint: "https://a.blob.x"},
		{env: "AZURE_STORAGE_KEY=a2V5", want: "02 Jan 2020 03:04:05 GMT"},
		{env: "AZURE_STORAGE_KEY=%", want: "not valid base64"},
		{env: "AZURE_STORAGE_SAS_TOKEN=?sv=1&sig=2", want: `/x\?sv=1&sig=2`},
		{env: sas + "https://own.example", want: "sig=2", endpoint: "https://own.example"},

		{env: sas + "https://other.blob.core.windows.net", want: "are for the account other"},
		{env: connection + "AccountName=other;AccountKey=a2V5 IDENTITY_HEADER=right", want: "Bearer app"},
		{env: "AZURE_STORAGE_ACCOUNT=other AZURE_STORAGE_KEY=a2V5 IDENTITY_HEADER=right", want: "Bearer app"},

		{env: tenant + "AZURE_FEDERATED_TOKEN_FILE=" + authtest.File(t, "jwt"), want: "Bearer client.*X-Ms-Version"},
		{env: tenant + "AZURE_CLIENT_SECRET=right", want: "Bearer client"},
		{env: tenant + "AZURE_CLIENT_SECRET=s3cret", want: "401 Unauthorized Not known"},
		{env: "AZURE_TOKEN_CREDENTIALS=dev PATH=" + loggedIn, want: "Bearer cli"},
		{env: "AZURE_TOKEN_CREDENTIALS=dev PATH=" + loggedOut, want: "the login has expired.*run az login"},
	} {
		t.Run(c.env, func(t *testing.T) {
			// Use a new client ID, because the library caches each client's token for the whole
			// process.
			authtest.Setenv(t, c.env+" AZURE_CLIENT_ID="+rand.Text())

			l, endpoint := Azure("a")
			authtest.Signs(t, l, c.want)

			if endpoint != c.endpoint {
				t.Errorf("the endpoint is %q", endpoint)
			}
			if !strings.HasPrefix(c.want, "Bearer") {
				return
			}

			fetch, _ := sourceOf("a")
			if _, expiry, _ := fetch(t.Context(), authtest.ServerTime); expiry.Sub(authtest.ServerTime) < cloudauth.RenewEarly {
				t.Errorf("the token expires at %v", expiry)
			}
		})
	}
}

package cloudauth

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/backends"
)

func TestAzureCredentials(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/tenant/oauth2/v2.0/token" && r.FormValue("client_assertion") == "jwt" && r.FormValue("client_id") == "id":
			_, _ = w.Write([]byte(`{"access_token":"pod","expires_in":3599}`))
		case r.URL.Path == "/app" && r.Header.Get("X-Identity-Header") == "h" && r.FormValue("resource") != "":
			_, _ = w.Write([]byte(`{"access_token":"app","expires_in":"3599"}`))
		default:
			w.WriteHeader(http.StatusUnauthorized)
		}
	}))
	defer s.Close()
	for name, c := range map[string]struct {
		env            map[string]string
		want, endpoint string
	}{
		"a connection string":        {map[string]string{"AZURE_STORAGE_CONNECTION_STRING": "AccountName=a;AccountKey=c2VjcmV0;EndpointSuffix=core.example"}, "SharedKey a:", "https://a.blob.core.example"},
		"a key":                      {map[string]string{"AZURE_STORAGE_KEY": "c2VjcmV0"}, "02 Jan 2020 03:04:05 GMT", ""},
		"a SAS token":                {map[string]string{"AZURE_STORAGE_SAS_TOKEN": "?sv=1&sig=2"}, "https://example.com/x?sv=1&sig=2", ""},
		"a pod's token":              {map[string]string{"AZURE_TENANT_ID": "tenant", "AZURE_CLIENT_ID": "id", "AZURE_FEDERATED_TOKEN_FILE": file(t, "jwt"), "AZURE_AUTHORITY_HOST": s.URL}, "Bearer pod", ""},
		"an app's identity":          {map[string]string{"IDENTITY_ENDPOINT": s.URL + "/app", "IDENTITY_HEADER": "h"}, "Bearer app", ""},
		"an identity it may not use": {map[string]string{"IDENTITY_ENDPOINT": s.URL + "/app"}, "set AZURE_STORAGE_CONNECTION_STRING", ""},
	} {
		t.Run(name, func(t *testing.T) {
			for name, value := range c.env {
				t.Setenv(name, value)
			}
			sign, endpoint, err := Azure("a")
			if err != nil || endpoint != c.endpoint {
				t.Fatal(endpoint, err)
			}
			r, err := signed(t, sign, false)
			got := r.Header.Get("Authorization") + " " + r.URL.String() + " " + r.Header.Get("X-Ms-Date")
			if e, ok := err.(*backends.Error); ok {
				got = e.Remedy
			}
			if !strings.Contains(got, c.want) {
				t.Errorf("%s, %v; want %s", got, err, c.want)
			}
		})
	}
}

func TestAzureKeyMustBeBase64(t *testing.T) {
	t.Setenv("AZURE_STORAGE_KEY", "%")
	if _, _, err := Azure("a"); err == nil || !strings.Contains(err.Error(), "not base64") {
		t.Error(err)
	}
}

// Package googleauth provides Google Cloud authentication.
package googleauth

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/oauth2"
	"golang.org/x/oauth2/google"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/internal/cloudauth"
	"github.com/lockrun/lockrun/internal/storekit/httpclient"
	"github.com/lockrun/lockrun/internal/storekit/secret"
)

// Google returns a login that adds an OAuth token for scope, using the credentials in file. If file
// is "", it follows Google's own tools and tries GOOGLE_APPLICATION_CREDENTIALS, the file written
// by "gcloud auth application-default login", and then the metadata server.
//
// Requests are billed to quotaProject. If that is "", the environment or the credentials determine
// the project.
func Google(file, scope, quotaProject string) httpclient.Login {
	fetch := func(ctx context.Context, now time.Time) (httpclient.Sign, time.Time, error) {
		account, err := findGoogle(file)
		if err != nil {
			return nil, time.Time{}, err
		}

		token, err := account.token(ctx, scope)
		if err != nil {
			return nil, time.Time{}, account.failed(err)
		}

		sign := cloudauth.WithHeaders(map[string]string{
			"Authorization":       "Bearer " + token.AccessToken,
			"X-Goog-User-Project": cmp.Or(quotaProject, os.Getenv("GOOGLE_CLOUD_QUOTA_PROJECT"), account.Quota),
		})
		return sign, cloudauth.ByServerClock(token.Expiry, now), nil
	}

	return cloudauth.WithFile(cloudauth.NewLogin("Google authentication", fetch), func() string { return pathOf(file) })
}

// googleAccount is a credentials file. The zero value stands for the metadata server's account.
type googleAccount struct {
	path  string
	text  []byte
	Type  string
	Quota string `json:"quota_project_id"`
}

// pathOf returns the file with the credentials, or "" for the metadata server.
func pathOf(named string) string {
	if path := cmp.Or(named, os.Getenv("GOOGLE_APPLICATION_CREDENTIALS")); path != "" {
		return path
	}

	home, _ := os.UserHomeDir()
	path := filepath.Join(cmp.Or(os.Getenv("CLOUDSDK_CONFIG"), filepath.Join(home, ".config", "gcloud")), "application_default_credentials.json")
	if _, err := os.Stat(path); err != nil {
		return ""
	}

	return path
}

func findGoogle(named string) (a googleAccount, err error) {
	path := pathOf(named)
	if path == "" {
		return a, nil
	}
	if a.text, err = secret.ReadFile(path); err != nil {
		return a, cloudauth.LocalError("the credentials cannot be read: "+err.Error(),
			"set GOOGLE_APPLICATION_CREDENTIALS to a readable file")
	}
	a.path = path
	switch _ = json.Unmarshal(a.text, &a); google.CredentialsType(a.Type) {
	case google.ServiceAccount, google.AuthorizedUser, google.ExternalAccount, google.ExternalAccountAuthorizedUser, google.ImpersonatedServiceAccount:
		return a, nil
	}
	return a, cloudauth.LocalError(path+" contains no Google credentials",
		"use a service account's JSON key file, or the file created by gcloud auth application-default login")
}

func (a *googleAccount) token(ctx context.Context, scope string) (*oauth2.Token, error) {
	if a.path == "" {
		return metadataToken(ctx)
	}

	ctx = context.WithValue(ctx, oauth2.HTTPClient, &http.Client{Transport: contextTransport{ctx}})
	c, err := google.CredentialsFromJSONWithType(ctx, a.text, google.CredentialsType(a.Type), scope)
	if err != nil {
		return nil, cloudauth.LocalError("the credentials in "+a.path+" cannot be used", "create the file again")
	}

	return c.TokenSource.Token()
}

// contextTransport applies its context to every request, because Google's library sends some
// requests without a context.
type contextTransport struct{ context.Context }

func (w contextTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	return cloudauth.Transport.RoundTrip(r.WithContext(w))
}

// failed converts a failure to obtain a token into a one-line error with a remedy.
func (a *googleAccount) failed(err error) error {
	var known *backends.Error
	var refused *oauth2.RetrieveError
	switch {
	case errors.As(err, &known):
		return err
	case a.path == "":
		return &backends.Error{Err: err, Remedy: "set GOOGLE_APPLICATION_CREDENTIALS to a credentials file, or attach a service account to the machine or pod"}
	case errors.As(err, &refused):
		var said struct {
			Error string
			Text  string `json:"error_description"`
		}
		_ = json.Unmarshal(refused.Body, &said)
		remedy := "check that the Google service account still exists and that this host's clock is correct"
		if a.Type == string(google.AuthorizedUser) {
			remedy = "run gcloud auth application-default login"
		}

		status := refused.Response.StatusCode
		cause := fmt.Sprintf("the credentials in %s were rejected: %d %s %s", a.path, status, said.Error, said.Text)
		return cloudauth.Failure(cause, remedy, cloudauth.IsRefusal(status))
	case strings.Contains(err.Error(), "private key"):
		return cloudauth.LocalError("the key in "+a.path+" cannot be used", "get a new key")
	}

	// The library has no typed error for a rejected federation or impersonation, so parse the
	// message.
	var status int
	_, rest, _ := strings.Cut(err.Error(), "status code ")
	_, _ = fmt.Sscanf(rest, "%d", &status)

	cause := fmt.Sprintf("cannot obtain a token for the credentials in %s: %v", a.path, err)
	if strings.Contains(err.Error(), "credential file") { // the federation's source token
		return cloudauth.LocalError(cause, "check the file named by credential_source in the credentials")
	}
	if cloudauth.IsRefusal(status) {
		return cloudauth.Failure(cause, "check that the workload identity pool accepts this identity, and that the identity may impersonate the service account", true)
	}

	return cloudauth.Failure(cause, "to test the credentials, run gcloud auth application-default print-access-token as this user", false)
}

// metadataToken requests a token directly from the metadata server. Google's library would first
// probe for that server, which can outlast ctx.
func metadataToken(ctx context.Context) (*oauth2.Token, error) {
	host := cmp.Or(os.Getenv("GCE_METADATA_HOST"), "169.254.169.254")
	address := "http://" + host + "/computeMetadata/v1/instance/service-accounts/default/token"
	r, err := http.NewRequestWithContext(ctx, "GET", address, nil)
	if err != nil {
		return nil, err
	}
	r.Header.Set("Metadata-Flavor", "Google")

	answer, err := cloudauth.Transport.RoundTrip(r)
	if err != nil {
		return nil, fmt.Errorf("cannot reach Google's metadata server: %w", err)
	}
	defer answer.Body.Close()

	var token oauth2.Token
	err = json.NewDecoder(io.LimitReader(answer.Body, 1<<20)).Decode(&token)
	switch {
	case answer.StatusCode != http.StatusOK:
		return nil, errors.New("the metadata server returned " + answer.Status)
	case err != nil:
		return nil, errors.New("cannot parse the response from Google's metadata server")
	case token.AccessToken == "":
		return nil, errors.New("the Google metadata server has no service account for this machine")
	}

	token.Expiry = time.Now().Add(time.Duration(token.ExpiresIn) * time.Second)
	return &token, nil
}

package cloudauth

import (
	"cmp"
	"context"
	"crypto"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/oauth2"
	"golang.org/x/oauth2/google"

	"github.com/lockrun/lockrun/backends"
)

// Google adds a token for this scope. It is made with the credentials in file. If that is "", it looks for them like Google's
// own programs: GOOGLE_APPLICATION_CREDENTIALS, then what gcloud auth application-default login wrote, then the metadata server.
func Google(file, scope string) backends.Sign {
	return headers(func(ctx context.Context, now time.Time) (map[string]string, time.Time, error) {
		a, err := findGoogle(file)
		if err != nil {
			return nil, time.Time{}, err
		}
		t, err := a.token(ctx, scope, now)
		if err != nil {
			return nil, time.Time{}, a.failed(err)
		}
		h := map[string]string{"Authorization": "Bearer " + t.AccessToken}
		if quota := cmp.Or(os.Getenv("GOOGLE_CLOUD_QUOTA_PROJECT"), a.Quota); quota != "" {
			h["X-Goog-User-Project"] = quota // without it a person's credentials are refused
		}
		if t.Expiry.IsZero() {
			return h, time.Time{}, nil
		}
		return h, now.Add(time.Until(t.Expiry)), nil
	})
}

// googleAccount is a credentials file. The zero value stands for the metadata server's account.
type googleAccount struct {
	path     string
	text     []byte
	Type     string
	Email    string `json:"client_email"`
	Key      string `json:"private_key"`
	KeyID    string `json:"private_key_id"`
	TokenURI string `json:"token_uri"`
	Quota    string `json:"quota_project_id"`
}

func findGoogle(path string) (a googleAccount, err error) {
	if path = cmp.Or(path, os.Getenv("GOOGLE_APPLICATION_CREDENTIALS")); path == "" {
		home, _ := os.UserHomeDir()
		path = filepath.Join(cmp.Or(os.Getenv("CLOUDSDK_CONFIG"), filepath.Join(home, ".config", "gcloud")), "application_default_credentials.json")
		if _, err := os.Stat(path); err != nil {
			return a, nil
		}
	}
	if a.text, err = os.ReadFile(path); err != nil {
		return a, backends.Permanent("the credentials cannot be read: "+err.Error(),
			"name a readable file in GOOGLE_APPLICATION_CREDENTIALS")
	}
	a.path = path
	switch _ = json.Unmarshal(a.text, &a); google.CredentialsType(a.Type) {
	case google.ServiceAccount, google.AuthorizedUser, google.ExternalAccount, google.ExternalAccountAuthorizedUser, google.ImpersonatedServiceAccount:
		return a, nil
	}
	return a, backends.Permanent(path+" holds no Google credentials",
		"name the JSON file of a service account, or what gcloud auth application-default login wrote")
}

// token makes a token. A service account signs its own, which saves an exchange.
func (a *googleAccount) token(ctx context.Context, scope string, now time.Time) (*oauth2.Token, error) {
	if a.path == "" {
		return machineToken(ctx)
	}
	if a.Type == string(google.ServiceAccount) && (a.TokenURI == "" || strings.HasSuffix(a.TokenURI, ".googleapis.com/token")) {
		return a.selfSigned(scope, now)
	}
	ctx = context.WithValue(ctx, oauth2.HTTPClient, &http.Client{Transport: within{ctx}})
	c, err := google.CredentialsFromJSONWithType(ctx, a.text, google.CredentialsType(a.Type), scope)
	if err != nil {
		return nil, backends.Permanent("the credentials in "+a.path+" cannot be used", "create the file again")
	}
	return c.TokenSource.Token()
}

// selfSigned returns a JSON Web Token as in Google's AIP-4111. Google's library would date it by this host's clock.
func (a *googleAccount) selfSigned(scope string, now time.Time) (*oauth2.Token, error) {
	key := rsaKey(a.Key)
	if key == nil {
		return nil, backends.Permanent("the key in "+a.path+" cannot be used", "get a new key")
	}
	header, _ := json.Marshal(map[string]any{"alg": "RS256", "typ": "JWT", "kid": a.KeyID})
	claims, _ := json.Marshal(map[string]any{"iss": a.Email, "sub": a.Email, "aud": "", "scope": scope, "iat": now.Unix(), "exp": now.Add(time.Hour).Unix()})
	encode := base64.RawURLEncoding.EncodeToString
	text := encode(header) + "." + encode(claims)
	sum := sha256.Sum256([]byte(text))
	signature, err := rsa.SignPKCS1v15(nil, key, crypto.SHA256, sum[:])
	return &oauth2.Token{AccessToken: text + "." + encode(signature), Expiry: time.Now().Add(time.Hour)}, err
}

// rsaKey parses a private key in either of its PEM forms, or returns nil.
func rsaKey(text string) *rsa.PrivateKey {
	block, _ := pem.Decode([]byte(text))
	if block == nil {
		return nil
	}
	parsed, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	if err != nil {
		parsed, _ = x509.ParsePKCS1PrivateKey(block.Bytes)
	}
	key, _ := parsed.(*rsa.PrivateKey)
	return key
}

// within ends requests with its context. Google's library sends some without any.
type within struct{ context.Context }

func (w within) RoundTrip(r *http.Request) (*http.Response, error) {
	return http.DefaultTransport.RoundTrip(r.WithContext(w))
}

// failed says in one line why there is no token.
func (a *googleAccount) failed(err error) error {
	var known *backends.Error
	var refused *oauth2.RetrieveError
	switch {
	case errors.As(err, &known):
		return err
	case a.path == "":
		return &backends.Error{Err: err, Remedy: "name a file in GOOGLE_APPLICATION_CREDENTIALS, or run where Google gives an account to the machine or pod"}
	case errors.As(err, &refused):
		var said struct {
			Error string
			Text  string `json:"error_description"`
		}
		_ = json.Unmarshal(refused.Body, &said)
		remedy := "check that the account still exists, and this host's clock"
		if a.Type == string(google.AuthorizedUser) {
			remedy = "run gcloud auth application-default login"
		}
		code := refused.Response.StatusCode
		return &backends.Error{Err: fmt.Errorf("the credentials in %s were refused: %d %s %s", a.path, code, said.Error, said.Text),
			Remedy: remedy, Permanent: code < 500 && code != 429}
	}
	return &backends.Error{Err: fmt.Errorf("no token for the credentials in %s: %w", a.path, err), Remedy: "check the network of this host"}
}

// machineToken asks the metadata server. Google's library would first find out whether there is one, which takes longer than ctx.
func machineToken(ctx context.Context) (*oauth2.Token, error) {
	host := cmp.Or(os.Getenv("GCE_METADATA_HOST"), "169.254.169.254")
	var t struct {
		Token   string `json:"access_token"`
		Seconds int    `json:"expires_in"`
	}
	err := fetchJSON(ctx, "Google's metadata server", "GET", "http://"+host+"/computeMetadata/v1/instance/service-accounts/default/token",
		map[string]string{"Metadata-Flavor": "Google"}, &t)
	if err == nil && t.Token == "" {
		err = errors.New("there is no account for this machine at Google's metadata server")
	}
	return &oauth2.Token{AccessToken: t.Token, Expiry: time.Now().Add(time.Duration(t.Seconds) * time.Second)}, err
}

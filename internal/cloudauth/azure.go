package cloudauth

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// azureVersion is the API version, which each request has to name.
const azureVersion = "2021-12-02"

// Azure adds credentials for a storage account, and says where that account is if the environment names a place. It looks for
// AZURE_STORAGE_CONNECTION_STRING, a key or a SAS token, and then for an identity, like Azure's own programs.
func Azure(account string) (sign backends.Sign, endpoint string, err error) {
	set := map[string]string{}
	for _, part := range strings.Split(os.Getenv("AZURE_STORAGE_CONNECTION_STRING"), ";") {
		name, value, _ := strings.Cut(part, "=")
		set[name] = value
	}
	if name := set["AccountName"]; name != "" && name != account {
		return nil, "", fmt.Errorf("AZURE_STORAGE_CONNECTION_STRING is for the account %s", name)
	}
	endpoint = strings.TrimSuffix(set["BlobEndpoint"], "/")
	if suffix := set["EndpointSuffix"]; endpoint == "" && suffix != "" {
		endpoint = cmp.Or(set["DefaultEndpointsProtocol"], "https") + "://" + account + ".blob." + suffix
	}
	if text := cmp.Or(set["AccountKey"], os.Getenv("AZURE_STORAGE_KEY")); text != "" {
		key, err := base64.StdEncoding.DecodeString(text)
		if err != nil {
			return nil, "", fmt.Errorf("the key of the account is not base64")
		}
		return sharedKey(account, key), endpoint, nil
	}
	if text := cmp.Or(set["SharedAccessSignature"], os.Getenv("AZURE_STORAGE_SAS_TOKEN")); text != "" {
		return accessSignature(text), endpoint, nil
	}
	return headers(azureToken), endpoint, nil
}

func accessSignature(text string) backends.Sign {
	return func(r *http.Request, _ []byte, _ time.Time) error {
		r.Header.Set("X-Ms-Version", azureVersion)
		r.URL.RawQuery = strings.TrimPrefix(r.URL.RawQuery+"&"+strings.TrimPrefix(text, "?"), "&")
		return nil
	}
}

// sharedKey signs as Azure's "Authorize with Shared Key" describes it.
func sharedKey(account string, key []byte) backends.Sign {
	return func(r *http.Request, body []byte, now time.Time) error {
		h, length := r.Header, ""
		h.Set("X-Ms-Date", now.Format(http.TimeFormat))
		h.Set("X-Ms-Version", azureVersion)
		if len(body) > 0 {
			length = fmt.Sprint(len(body))
		}
		lines := []string{r.Method, "", "", length, "", h.Get("Content-Type"), "", "", h.Get("If-Match"), h.Get("If-None-Match"), "", ""}
		var own, query []string
		for name := range h {
			if low := strings.ToLower(name); strings.HasPrefix(low, "x-ms-") {
				own = append(own, low+":"+h.Get(name))
			}
		}
		for name, values := range r.URL.Query() {
			query = append(query, name+":"+strings.Join(values, ","))
		}
		slices.Sort(own)
		slices.Sort(query)
		lines = append(append(append(lines, own...), "/"+account+r.URL.EscapedPath()), query...)
		h.Set("Authorization", "SharedKey "+account+":"+base64.StdEncoding.EncodeToString(mac(key, strings.Join(lines, "\n"))))
		return nil
	}
}

// azureToken gets a token for the identity in the environment (a secret, or a pod's token), or else for the machine's.
func azureToken(ctx context.Context, now time.Time) (map[string]string, time.Time, error) {
	var t struct {
		Token   string      `json:"access_token"`
		Seconds json.Number `json:"expires_in"` // some of the servers write it as text
	}
	id, tenant := os.Getenv("AZURE_CLIENT_ID"), os.Getenv("AZURE_TENANT_ID")
	secret, file := os.Getenv("AZURE_CLIENT_SECRET"), os.Getenv("AZURE_FEDERATED_TOKEN_FILE")
	var err error
	if tenant != "" && (secret != "" || file != "") {
		q := url.Values{"grant_type": {"client_credentials"}, "client_id": {id}, "scope": {"https://storage.azure.com/.default"}}
		if q.Set("client_secret", secret); secret == "" {
			text, _ := os.ReadFile(file) // without it the server says no
			q.Del("client_secret")
			q.Set("client_assertion", string(text))
			q.Set("client_assertion_type", "urn:ietf:params:oauth:client-assertion-type:jwt-bearer")
		}
		host := strings.TrimSuffix(cmp.Or(os.Getenv("AZURE_AUTHORITY_HOST"), "https://login.microsoftonline.com"), "/")
		err = fetchJSON(ctx, "Azure's token service", "POST", host+"/"+tenant+"/oauth2/v2.0/token?"+q.Encode(), nil, &t)
	} else {
		q := url.Values{"resource": {"https://storage.azure.com/"}, "api-version": {"2018-02-01"}}
		if id != "" {
			q.Set("client_id", id)
		}
		address, header := "http://169.254.169.254/metadata/identity/oauth2/token", map[string]string{"Metadata": "true"}
		if service := os.Getenv("IDENTITY_ENDPOINT"); service != "" { // of an app or function
			address, header["X-Identity-Header"] = service, os.Getenv("IDENTITY_HEADER")
			q.Set("api-version", "2019-08-01")
		}
		err = fetchJSON(ctx, "Azure's metadata server", "GET", address+"?"+q.Encode(), header, &t)
	}
	if err != nil {
		return nil, time.Time{}, &backends.Error{Err: fmt.Errorf("there is no key for the storage account, and %w", err),
			Remedy: "set AZURE_STORAGE_CONNECTION_STRING or AZURE_STORAGE_KEY, or give the machine an identity"}
	}
	seconds, _ := t.Seconds.Int64()
	return map[string]string{"Authorization": "Bearer " + t.Token, "X-Ms-Version": azureVersion}, now.Add(time.Duration(seconds) * time.Second), nil
}

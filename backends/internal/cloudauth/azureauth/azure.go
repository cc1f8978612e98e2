// Package azureauth provides Azure Storage authentication.
package azureauth

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/runtime"
	"github.com/Azure/azure-sdk-for-go/sdk/azidentity"

	"github.com/lockrun/lockrun/backends/internal/cloudauth"
	"github.com/lockrun/lockrun/internal/storekit/httpclient"
	"github.com/lockrun/lockrun/internal/storekit/secret"
)

// azureVersion is the API version for requests that do not specify one.
const azureVersion = "2021-12-02"

// Azure returns the login for a storage account, and the account's endpoint if the environment
// specifies it. Like Azure's own tools, it tries a connection string, an account key or a SAS
// token, and then an Azure identity.
func Azure(account string) (l httpclient.Login, endpoint string) {
	fetch, endpoint := sourceOf(account)
	return cloudauth.NewLogin("Azure authentication", fetch), endpoint
}

func sourceOf(account string) (fetch cloudauth.Source, endpoint string) {
	settings, skipped := azureSettings(account)

	endpoint = strings.TrimSuffix(settings["BlobEndpoint"], "/")
	if suffix := settings["EndpointSuffix"]; endpoint == "" && suffix != "" {
		endpoint = cmp.Or(settings["DefaultEndpointsProtocol"], "https") + "://" + account + ".blob." + suffix
	}

	fetch = func(ctx context.Context, now time.Time) (httpclient.Sign, time.Time, error) {
		key, err := base64.StdEncoding.DecodeString(settings["AccountKey"])
		switch {
		case err != nil:
			return nil, time.Time{}, cloudauth.LocalError("the storage account key is not valid base64",
				"correct AZURE_STORAGE_CONNECTION_STRING or AZURE_STORAGE_KEY")
		case len(key) > 0:
			return versioned(sharedKey(account, key)), time.Time{}, nil
		case settings["SharedAccessSignature"] != "":
			return versioned(accessSignature(settings["SharedAccessSignature"])), time.Time{}, nil
		}

		token, expiry, err := azureToken(ctx)
		if err != nil {
			return nil, time.Time{}, azureFailure(err, skipped)
		}

		sign := cloudauth.WithHeaders(map[string]string{"Authorization": "Bearer " + token})
		return versioned(sign), cloudauth.ByServerClock(expiry, now), nil
	}

	return fetch, endpoint
}

// azureSettings returns the AZURE_STORAGE environment variables as connection string fields. It
// ignores variables for another account, which are meant for the job, and returns that account's
// name as skipped.
func azureSettings(account string) (settings map[string]string, skipped string) {
	settings = map[string]string{}
	for part := range strings.SplitSeq(os.Getenv("AZURE_STORAGE_CONNECTION_STRING"), ";") {
		name, value, _ := strings.Cut(part, "=")
		settings[name] = value
	}

	owner := settings["AccountName"]
	if endpoint := settings["BlobEndpoint"]; owner == "" && cloudauth.IsVendor(endpoint) {
		owner, _, _ = strings.Cut(cloudauth.Host(endpoint), ".")
	}
	if owner != "" && owner != account {
		clear(settings)
		skipped = owner
	}

	if owner := os.Getenv("AZURE_STORAGE_ACCOUNT"); owner != "" && owner != account {
		return settings, owner
	}
	settings["AccountKey"] = cmp.Or(settings["AccountKey"], os.Getenv("AZURE_STORAGE_KEY"))
	settings["SharedAccessSignature"] = cmp.Or(settings["SharedAccessSignature"], os.Getenv("AZURE_STORAGE_SAS_TOKEN"))

	return settings, skipped
}

// versioned wraps sign to add the API version header, which every request needs.
func versioned(sign httpclient.Sign) httpclient.Sign {
	return func(r *http.Request, body []byte, now time.Time) error {
		r.Header.Set("X-Ms-Version", cmp.Or(r.Header.Get("X-Ms-Version"), azureVersion))
		return sign(r, body, now)
	}
}

func accessSignature(text string) httpclient.Sign {
	return func(r *http.Request, _ []byte, _ time.Time) error {
		r.URL.RawQuery = strings.TrimPrefix(r.URL.RawQuery+"&"+strings.TrimPrefix(text, "?"), "&")
		return nil
	}
}

// sharedKey signs requests as specified in Azure's "Authorize with Shared Key".
func sharedKey(account string, key []byte) httpclient.Sign {
	return func(r *http.Request, body []byte, now time.Time) error {
		h, length := r.Header, ""
		h.Set("X-Ms-Date", now.Format(http.TimeFormat))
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
			query = append(query, strings.ToLower(name)+":"+strings.Join(values, ","))
		}
		slices.Sort(own)
		slices.Sort(query)
		lines = append(append(append(lines, own...), "/"+account+r.URL.EscapedPath()), query...)

		mac := hmac.New(sha256.New, key)
		mac.Write([]byte(strings.Join(lines, "\n")))
		h.Set("Authorization", "SharedKey "+account+":"+base64.StdEncoding.EncodeToString(mac.Sum(nil)))

		return nil
	}
}

// azureToken gets a token from the SDK's default credential chain. It builds a new chain each time,
// to pick up a rotated certificate.
func azureToken(ctx context.Context) (token string, expiry time.Time, err error) {
	if err := secret.CheckSize(os.Getenv(unreadableFile())); err != nil { // the SDK has no size limit
		return "", expiry, err
	}

	// Instance discovery would contact Microsoft to validate AZURE_AUTHORITY_HOST, which is
	// impossible in a private cloud.
	options := azidentity.DefaultAzureCredentialOptions{DisableInstanceDiscovery: true}
	options.Transport = &http.Client{Transport: cloudauth.Transport}
	options.Retry.MaxRetries = -1 // the caller retries, with shorter delays

	chain, err := azidentity.NewDefaultAzureCredential(&options)
	if err != nil {
		return "", expiry, err
	}

	got, err := chain.GetToken(ctx, policy.TokenRequestOptions{Scopes: []string{"https://storage.azure.com/.default"}})
	return got.Token, got.ExpiresOn, err
}

// azureFailure condenses the SDK's error, which has a paragraph for each credential in the chain.
func azureFailure(err error, skipped string) error {
	remedy := "set AZURE_STORAGE_CONNECTION_STRING or AZURE_STORAGE_KEY, assign a managed identity to the machine, or run az login"
	if skipped != "" {
		remedy += " (the AZURE_STORAGE environment variables are for the account " + skipped + ")"
	}

	failed, ok := errors.AsType[*azidentity.AuthenticationFailedError](err)
	if !ok || failed.RawResponse == nil {
		reasons := slices.DeleteFunc(strings.Split(err.Error(), "\n\t"), func(link string) bool {
			unused := []string{"Attempted credentials", "missing environment variable", "ID specified", "not found on path"}
			return slices.ContainsFunc(unused, func(words string) bool { return strings.Contains(link, words) })
		})

		cause := "Azure authentication failed: " + cmp.Or(strings.Join(reasons, ", "), "no credentials found")
		if name := unreadableFile(); name != "" {
			return cloudauth.LocalError(cause, "specify a readable file in "+name)
		}
		return cloudauth.Failure(cause, remedy, false)
	}

	var said struct {
		Description string `json:"error_description"`
		Message     string
	}
	body, _ := runtime.Payload(failed.RawResponse)
	_ = json.Unmarshal(body, &said) // on failure, report only the status

	cause := "Azure authentication failed: " + failed.RawResponse.Status + " " + cmp.Or(said.Description, said.Message)
	if file := cmp.Or(os.Getenv("AZURE_CLIENT_CERTIFICATE_PATH"), os.Getenv("AZURE_FEDERATED_TOKEN_FILE")); file != "" {
		cause += " (credentials from " + file + ")"
	}

	return cloudauth.Failure(cause, remedy, cloudauth.IsRefusal(failed.RawResponse.StatusCode))
}

// unreadableFile returns the name of an SDK environment variable that refers to an unreadable file,
// or "". The SDK's errors do not identify this case.
func unreadableFile() string {
	for _, name := range []string{"AZURE_CLIENT_CERTIFICATE_PATH", "AZURE_FEDERATED_TOKEN_FILE"} {
		if cloudauth.Unreadable(os.Getenv(name)) {
			return name
		}
	}

	return ""
}

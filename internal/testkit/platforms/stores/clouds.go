package main

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"strings"

	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

func inXML(status int, code string) errorResponse {
	return errorResponse{status, "<Error><Code>" + code + "</Code></Error>"}
}

func notGet(r *http.Request) bool { return r.Method != http.MethodGet }

func stageS3(h *host, k kind) event {
	f := startFaultProxy(h, testserver.StartCloud(h, "s3").Addr(), vendor{
		unavailable: inXML(503, "ServiceUnavailable"),
		wrongKey:    inXML(403, "InvalidAccessKeyId"),
		noWrites:    inXML(403, "QuotaExceeded"), // Ceph's error; AWS has no quota
		isWrite:     notGet,
	})
	h.use("s3://jobs?endpoint=" + f.URL)

	return f.event(k, awsKeys(h))
}

func stageDynamoDB(h *host, k kind) event {
	ofType := func(status int, name string) errorResponse {
		return errorResponse{status, `{"__type":"com.amazonaws.dynamodb.v20120810#` + name + `"}`}
	}

	f := startFaultProxy(h, testserver.StartCloud(h, "dynamodb").Addr(), vendor{
		unavailable: ofType(500, "InternalServerError"),
		wrongKey:    ofType(400, "UnrecognizedClientException"),
		noWrites:    ofType(400, "ProvisionedThroughputExceededException"),
		isWrite:     func(r *http.Request) bool { return strings.HasSuffix(r.Header.Get("X-Amz-Target"), ".PutItem") },
	})
	h.use("dynamodb://jobs?endpoint=" + f.URL)

	return f.event(k, awsKeys(h))
}

func awsKeys(h *host) (put func(key string)) {
	h.env = append(h.env, "AWS_SHARED_CREDENTIALS_FILE="+h.path("credentials"))

	return func(key string) {
		h.write("credentials", "[default]\naws_access_key_id = "+key+"\naws_secret_access_key = secret\n")
	}
}

func stageGCS(h *host, k kind) event {
	ofReason := func(status int, reason string) errorResponse {
		return errorResponse{status, fmt.Sprintf(`{"error":{"code":%d,"message":"refused","errors":[{"reason":%q}]}}`, status, reason)}
	}

	f := startFaultProxy(h, testserver.StartCloud(h, "gs").Addr(), vendor{
		unavailable: ofReason(503, "backendError"),
		wrongKey:    ofReason(401, "authError"),
		noWrites:    ofReason(403, "retentionPolicyNotMet"),
		isWrite:     notGet,
	})
	h.use("gs://jobs?endpoint=" + f.URL)

	return f.event(k, googleKeys(f))
}

func stageFirestore(h *host, k kind) event {
	ofStatus := func(status int, name string) errorResponse {
		return errorResponse{status, fmt.Sprintf(`{"error":{"code":%d,"message":"refused","status":%q}}`, status, name)}
	}

	f := startFaultProxy(h, testserver.StartFirestore(h).Addr(), vendor{
		unavailable: ofStatus(503, "UNAVAILABLE"),
		wrongKey:    ofStatus(401, "UNAUTHENTICATED"),
		noWrites:    ofStatus(429, "RESOURCE_EXHAUSTED"),
		isWrite:     func(r *http.Request) bool { return strings.HasSuffix(r.URL.Path, ":commit") },
		authorize:   func(r *http.Request) { r.Header.Set("Authorization", "Bearer owner") },
	})
	h.use("firestore://lockrun-test/jobs?endpoint=" + f.URL)

	return f.event(k, googleKeys(f))
}

func googleKeys(f *faultProxy) (put func(key string)) {
	h, tokens := f.host, httptest.NewServer(http.HandlerFunc(f.serveTokens))
	h.Cleanup(tokens.Close)
	h.env = append(h.env, "GOOGLE_APPLICATION_CREDENTIALS="+h.path("google.json"))

	return func(key string) {
		h.write("google.json", fmt.Sprintf(`{"type":"authorized_user","client_id":"id","client_secret":"secret",
			"refresh_token":%q,"token_uri":%q}`, key, h.named(tokens.URL)))
	}
}

// stageAzure authenticates with a workload identity, whose token is in a file. An account key could
// not be rotated during a run, because it is passed in an environment variable.
func stageAzure(h *host, k kind) event {
	signature := accountSignature()
	f := startFaultProxy(h, testserver.StartCloud(h, "azblob").Addr(), vendor{
		unavailable: inXML(503, "ServerBusy"),
		wrongKey:    inXML(401, "InvalidAuthenticationInfo"),
		noWrites:    inXML(409, "BlobImmutableDueToPolicy"),
		isWrite:     notGet,
		authorize: func(r *http.Request) {
			r.Header.Del("Authorization")
			r.URL.RawQuery = strings.TrimPrefix(r.URL.RawQuery+"&"+signature, "&")
		},
	})
	h.use("azblob://devstoreaccount1/jobs?endpoint=" + f.URL + "/devstoreaccount1")

	tokens := httptest.NewTLSServer(http.HandlerFunc(f.serveTokens))
	h.Cleanup(tokens.Close)
	h.must(os.Mkdir(h.path("authorities"), 0o755))
	h.write("authorities/tokens.pem", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: tokens.Certificate().Raw})))

	h.env = append(h.env, "SSL_CERT_DIR="+h.path("authorities"), "AZURE_AUTHORITY_HOST="+tokens.URL,
		"AZURE_TOKEN_CREDENTIALS=WorkloadIdentityCredential", "AZURE_TENANT_ID=tenant", "AZURE_CLIENT_ID=client",
		"AZURE_FEDERATED_TOKEN_FILE="+h.path("token"))

	return f.event(k, func(key string) { h.write("token", key) })
}

// accountSignature returns a shared access signature (SAS) with full access to the emulator's
// blobs.
func accountSignature() string {
	const permissions, expiry, version = "rwdlac", "2099-01-01T00:00:00Z", "2019-12-12"

	key, _ := base64.StdEncoding.DecodeString(testserver.AzureKey) // the key is a valid constant
	mac := hmac.New(sha256.New, key)
	fmt.Fprintf(mac, "devstoreaccount1\n%s\nb\nsco\n\n%s\n\n\n%s\n", permissions, expiry, version)

	return url.Values{
		"sp": {permissions}, "ss": {"b"}, "srt": {"sco"}, "se": {expiry}, "sv": {version},
		"sig": {base64.StdEncoding.EncodeToString(mac.Sum(nil))},
	}.Encode()
}

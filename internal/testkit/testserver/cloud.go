package testserver

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
)

// Cloud is an emulator of a cloud service. The emulators were chosen because their conditional
// writes are atomic; several popular alternatives let two concurrent writes succeed.
type Cloud struct{ *Process }

// emulatorCommands maps URL schemes to command lines. $DIR, $DATA, $ADDR and $PORT are expanded.
var emulatorCommands = map[string]string{
	"s3": "$DIR/gofakes3 -backend mem -host $ADDR -quiet",
	"gs": "$DIR/fake-gcs-server -backend memory -scheme http -host 127.0.0.1 -port $PORT -public-host $ADDR -log-level error",
	"azblob": "node $DIR/node_modules/azurite/dist/src/blob/main.js --blobHost 127.0.0.1 --blobPort $PORT " +
		"--location $DATA --silent --disableTelemetry --skipApiVersionCheck",
	// An aborted request would crash dynalite.
	"dynamodb": "node -e process.on('uncaughtException',console.error);require('$DIR/node_modules/dynalite/cli.js') -- " +
		"dynalite --host 127.0.0.1 --port $PORT --createTableMs 0 --deleteTableMs 0 --updateTableMs 0",
}

// StartCloud starts an empty emulator for a URL scheme: "s3", "gs", "azblob" or "dynamodb".
func StartCloud(t TB, scheme string) *Cloud {
	t.Helper()
	dir := fetched(t, scheme)
	c := &Cloud{prepare(t, scheme)}
	values := strings.NewReplacer("$DIR", dir, "$DATA", c.data(), "$ADDR", c.Addr(), "$PORT", fmt.Sprint(c.port))
	c.argv = strings.Fields(values.Replace(emulatorCommands[scheme]))
	run(c.Process)
	return c
}

// AzureKey is the published key of devstoreaccount1, the account of Azure's emulator.
const AzureKey = "Eby8vdM02xNOcqFlqUwJPLlmEtlCDXJ1OUzFT50uSRZ6IFsuFq2UVErCz4I6tq/K1SZFPTOtr/KBHBeksoGMGw=="

// StartSeaweedFS starts a real S3 server, which checks signatures. Its access key is "id", and the
// secret "secret". It delays writes for its first 15 seconds, so start it early.
func StartSeaweedFS(t TB) *Cloud {
	t.Helper()
	weed := fetched(t, "weed") + "/env/bin/weed"
	c := &Cloud{Process: prepare(t, "SeaweedFS")}

	users := c.write("users.json", `{"identities": [{"name": "lockrun", "actions": ["Admin"],
		"credentials": [{"accessKey": "id", "secretKey": "secret"}]}]}`)
	c.argv = []string{weed, "-logtostderr", "server", "-ip=127.0.0.1", "-dir=" + c.data(),
		"-master.peers=none", "-master.telemetry=false", "-master.volumeSizeLimitMB=16", "-volume.max=100",
		"-filer.localSocket=" + c.dir + "/filer.sock", "-s3.localSocket=" + c.dir + "/s3.sock",
		"-s3", "-s3.config=" + users, "-s3.port.iceberg=0", fmt.Sprint("-s3.port=", c.port)}

	for _, part := range []string{"master", "volume", "filer", "s3"} {
		if part != "s3" {
			c.argv = append(c.argv, fmt.Sprintf("-%s.port=%d", part, freePort(t)))
		}

		port := freePort(t)
		c.argv = append(c.argv, fmt.Sprintf("-%s.port.grpc=%d", part, port))
		t.Cleanup(func() { os.Remove(fmt.Sprintf("/tmp/seaweedfs-%s-grpc-%d.sock", part, port)) }) // the path is not configurable
	}

	run(c.Process)
	return c
}

// WithoutClouds runs a package's tests without access to the user's cloud credentials or the
// machine's metadata server. It also disables DNS queries in this process. Call it from TestMain
// with m.Run.
func WithoutClouds(run func() int) int {
	ofClouds := regexp.MustCompile(`^(AWS_|AZURE_|MSI_|IMDS_|IDENTITY_|GOOGLE_|KUBE)|_EMULATOR_HOST$|(?i:_proxy)$`)
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); ofClouds.MatchString(name) {
			os.Unsetenv(name)
		}
	}

	metadata := httptest.NewServer(http.NotFoundHandler())
	defer metadata.Close()

	for name, value := range map[string]string{
		"AWS_EC2_METADATA_SERVICE_ENDPOINT": metadata.URL,
		"AWS_ENDPOINT_URL_STS":              metadata.URL,
		"AWS_ENDPOINT_URL_SSO":              metadata.URL,
		"AWS_ENDPOINT_URL_SSO_OIDC":         metadata.URL,
		"GCE_METADATA_HOST":                 metadata.Listener.Addr().String(),
		"IDENTITY_ENDPOINT":                 metadata.URL,
		"IDENTITY_HEADER":                   "none",
		"AZURE_TOKEN_CREDENTIALS":           "prod", // excludes the user's Azure CLI credentials
		"AWS_CONFIG_FILE":                   os.DevNull,
		"AWS_SHARED_CREDENTIALS_FILE":       os.DevNull,
		"CLOUDSDK_CONFIG":                   os.DevNull,
		"KUBECONFIG":                        os.DevNull,
	} {
		os.Setenv(name, value)
	}

	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		return nil, errors.New("DNS is disabled in tests")
	}}

	return run()
}

package testserver

import (
	"fmt"
	"strings"
)

// Cloud is an emulator of a cloud service. These were chosen because their conditional writes are atomic. Several popular ones let
// two contenders win.
type Cloud struct{ *Process }

// standIns are the command lines of the emulators. $DIR, $DATA, $ADDR and $PORT are expanded.
var standIns = map[string]string{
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
	c.argv = strings.Fields(values.Replace(standIns[scheme]))
	run(c.Process)
	return c
}

// AzureKey is the published key of devstoreaccount1, the account of Azure's emulator.
const AzureKey = "Eby8vdM02xNOcqFlqUwJPLlmEtlCDXJ1OUzFT50uSRZ6IFsuFq2UVErCz4I6tq/K1SZFPTOtr/KBHBeksoGMGw=="

package compat

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/testserver"
)

// urls has each scheme and parameter of the releases.
var urls = []string{
	"sqlite://DIR/a%20b.db",
	"redis://user:secret@TAKEN/1?prefix=p:&client_name=cron&wait_replicas=1&tls=true&CERTS",
	"redis://TAKEN?prefix=p:&wait_replicas=1&tls=false",
	"redis://?socket=DIR/socket",
	"rediss://TAKEN?CERTS",
	"redis+sentinel://TAKEN/master/1?sentinel_user=watcher&sentinel_password_file=SECRET&client_name=cron",
	"redis+cluster://TAKEN?prefix=p:&client_name=cron&wait_replicas=1&tls=true&CERTS",
	"redis+quorum://127.0.0.1:1,127.0.0.1:2,127.0.0.1:3?prefix=p:&client_name=cron&tls=true&CERTS",
	"mysql://user@TAKEN/jobs?table=Locks&tls=true&CERTS",
	"mysql://user@TAKEN/jobs?table=2locks&server_name=db",
	"mysql://user@TAKEN/jobs?table=lock&CERTS",
	"mysql://user@localhost/jobs?socket=DIR/socket",
	"postgres://user@TAKEN/jobs?table=locks&tls=true&CERTS",
	"postgresql://user@localhost/jobs?socket=DIR/socket",
	"zookeeper://user:secret@TAKEN/team/locks?tls=true&CERTS",
	"kafka://user:secret@TAKEN/locks?partitions=4&client_id=cron&tls=true&CERTS",
	"kafka://user:secret@TAKEN/locks?sasl=plain",
	"kafka://user:secret@TAKEN/locks?sasl=scram-sha-256",
	"kafka://user:secret@TAKEN/locks?sasl=scram-sha-512",
	"firestore://project/locks?emulator=TAKEN&database=other",
	"firestore://project/teams/ops/locks?endpoint=https://TAKEN&quota_project=billing&credentials=SECRET",
	"firestore://project/locks?endpoint=http://TAKEN",
	"etcd://user:secret@TAKEN/locks?tls=true&CERTS",
	"nats://TAKEN/locks?credentials=NATS&tls=true&CERTS",
	"s3://bucket/locks?region=eu-west-1&endpoint=https://TAKEN&CERTS",
	"gs://bucket/locks?credentials=SECRET&endpoint=https://TAKEN&CERTS",
	"azblob://account/container/locks?endpoint=https://TAKEN&CERTS",
	"dynamodb://locks?region=eu-west-1&endpoint=http://TAKEN",
}

// init --print reads the URL, and connects to nothing.
func TestURLs(t *testing.T) {
	t.Parallel()
	certs := testserver.NewCerts(t)
	secret := filepath.Join(t.TempDir(), "secret")
	check(t, os.WriteFile(secret, []byte("{}"), 0o600))
	nats, err := filepath.Abs("../backends/nats/testdata/user.creds")
	check(t, err)

	files := strings.NewReplacer("SECRET", secret, "NATS", nats,
		"CERTS", "server_name=store&ca="+certs.File+"&cert="+certs.File+"&key="+certs.KeyFile)
	var uses []use
	for _, url := range urls {
		uses = append(uses, use{line: "init --print -b " + files.Replace(url)})
	}
	tryOnAllReleases(t, uses)
}

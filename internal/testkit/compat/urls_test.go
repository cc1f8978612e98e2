package compat

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// urls covers every URL scheme and parameter that the previous release supports.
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
	"dynamodb://locks?region=eu-west-1&account=123456789012&endpoint=https://TAKEN&CERTS",
	"s3://bucket/locks?endpoint=http://TAKEN&sse=aws:kms&sse_kms_key_id=alias/locks",
	"gs://bucket/locks?endpoint=http://TAKEN&location=EU",
	"tls://token@TAKEN/locks",

	// The spellings of hosting providers and other client libraries.
	"valkey://TAKEN?db=1&ssl=true&ssl_cert_reqs=none&clientName=cron",
	"valkeys://TAKEN?tls=skip-verify&database=1",
	"valkey+cluster://TAKEN?ssl=1&ssl_check_hostname=false&verifyPeer=ca&skip_verify=false",
	"rediss+sentinel://TAKEN/master?ssl_ca_certs=CRT&ssl_certfile=CRT&ssl_keyfile=KEY",
	"rediss+cluster://TAKEN?tls=verify-ca&CERTS",
	"rediss+quorum://127.0.0.1:1,127.0.0.1:2,127.0.0.1:3",
	"redis://TAKEN?" + each(`protocol family timeout dial_timeout read_timeout write_timeout socket_timeout
		socket_connect_timeout socket_keepalive max_retries min_retry_backoff max_retry_backoff retry_on_timeout
		health_check_interval decode_responses max_connections pool_size pool_timeout pool_fifo min_idle_conns
		max_idle_conns max_active_conns conn_max_idle_time conn_max_lifetime idle_timeout max_conn_age max_redirects
		retry_on_error`),
	"mariadb://user@TAKEN/jobs?ssl-mode=VERIFY_CA&ssl-ca=CRT&ssl-cert=CRT&ssl-key=KEY&allowCleartextPasswords=true",
	"mysql+pymysql://user@TAKEN/jobs?ssl_ca=CRT&ssl_cert=CRT&ssl_key=KEY&ssl_verify_cert=true&ssl_verify_identity=true",
	"jdbc:mysql://user@TAKEN/jobs?useSSL=true&requireSSL=true&verifyServerCertificate=false&enabledTLSProtocols=TLSv1.2",
	"mysql://user@tcp(TAKEN)/jobs?tls=preferred&allowNativePasswords=true",
	"mysql://user@TAKEN/jobs?sslaccept=strict&sslcert=CRT",
	`mysql://user@TAKEN/jobs?ssl={"rejectUnauthorized":true}&sslca=CRT`,
	"mysql://user@TAKEN/jobs?sslMode=REQUIRED&ssl_mode=REQUIRED&sslmode=required",
	"mysql://user@localhost/jobs?unix_socket=DIR/socket",
	"mysql://user@localhost/jobs?socketPath=DIR/socket",
	"mysql://user@TAKEN/jobs?" + each(`charset collation encoding characterEncoding useUnicode parseTime loc serverTimezone
		interpolateParams multiStatements allowPublicKeyRetrieval reconnect autoReconnect pool connection_limit
		pool_timeout timeout readTimeout writeTimeout connect_timeout connect-timeout connectTimeout socket_timeout
		socketTimeout max_connection_lifetime max_idle_connection_lifetime statement_cache_size prefer_socket
		checkConnLiveness clientFoundRows columnsWithAlias compress maxAllowedPacket rejectReadOnly timeTruncate`),
	"postgres://user@TAKEN,127.0.0.1:1/jobs?sslmode=verify-full&sslrootcert=CRT&channel_binding=require&schema=ops",
	"postgresql+psycopg://user@TAKEN/jobs?sslmode=no-verify&table=ops.locks",
	"jdbc:postgresql://TAKEN/jobs?ssl=true&currentSchema=ops&ApplicationName=cron&connectTimeout=5&targetServerType=primary",
	"postgres://user@TAKEN/jobs?sslaccept=strict&channelBinding=prefer",
	"postgres://user@TAKEN/jobs?" + each(`client_encoding fallback_application_name keepalives keepalives_idle
		keepalives_interval keepalives_count tcp_user_timeout load_balance_hosts sslcompression pgbouncer supa
		connection_limit pool pool_timeout pool_max_conns pool_min_conns statement_cache_size prepareThreshold
		uselibpqcompat socket_timeout max_connection_lifetime max_idle_connection_lifetime pool_min_idle_conns
		pool_ping_timeout pool_max_conn_lifetime pool_max_conn_lifetime_jitter pool_max_conn_idle_time
		pool_health_check_period loginTimeout socketTimeout cancelSignalTimeout tcpKeepAlive loadBalanceHosts
		hostRecheckSeconds reWriteBatchedInserts defaultRowFetchSize stringtype`),
}

// each returns a query string that sets each of the named parameters to 1.
func each(names string) string { return strings.Join(strings.Fields(names), "=1&") + "=1" }

// init --print parses the URL without connecting to the store.
func TestURLs(t *testing.T) {
	t.Parallel()
	certs := testserver.NewCerts(t)
	secret := filepath.Join(t.TempDir(), "secret")
	testutil.Check(t, os.WriteFile(secret, []byte("{}"), 0o600))
	nats, err := filepath.Abs("../../../backends/nats/testdata/user.creds")
	testutil.Check(t, err)

	files := strings.NewReplacer("SECRET", secret, "NATS", nats, "CRT", certs.File, "KEY", certs.KeyFile,
		"CERTS", "server_name=store&ca="+certs.File+"&cert="+certs.File+"&key="+certs.KeyFile)
	var uses []invocation
	for _, url := range urls {
		uses = append(uses, invocation{line: "init --print -b " + files.Replace(url)})
	}
	tryOnBoth(t, uses)
}

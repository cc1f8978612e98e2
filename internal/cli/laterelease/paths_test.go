package laterelease

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// notRelativePaths lists the stores' settings that name no file that a store reads by a relative path.
var notRelativePaths = strings.Fields(`
	AWS_ACCESS_KEY_ID AZURE_STORAGE_ACCOUNT AZURE_STORAGE_CONNECTION_STRING AZURE_STORAGE_KEY AZURE_STORAGE_SAS_TOKEN
	ApplicationName FIRESTORE_EMULATOR_HOST GCE_METADATA_HOST GOOGLE_CLOUD_PROJECT GOOGLE_CLOUD_QUOTA_PROJECT
	KUBERNETES_SERVICE_HOST KUBERNETES_SERVICE_PORT PGPASSWORD PGPORT PGREQUIRESSL PGSERVICE PGSSLMODE STORAGE_EMULATOR_HOST
	account allowCleartextPasswords application_name channelBinding channel_binding clientName client_id client_name
	connectTimeout connect_timeout context currentSchema database db dbname domain emulator endpoint gssencmode handshake_first
	host hostaddr krbsrvname location max_protocol_version min_protocol_version options partitions port prefix quota_project
	region require_auth requirepeer sasl schema search_path sentinel_user server_name service socket socketPath sse
	sse_kms_key_id ssl-mode ssl_max_protocol_version ssl_min_protocol_version sslcertmode sslcrl sslcrldir sslmode
	sslnegotiation sslpassword sslsni table target_session_attrs tls unix_socket wait_replicas`)

// A relative path that the repeater does not know of would break the repeated release.
func TestEverySettingOfAStoreIsClassified(t *testing.T) {
	var settings []string
	testutil.Check(t, filepath.WalkDir("../../../backends", func(path string, _ fs.DirEntry, err error) error {
		if strings.HasSuffix(path, ".go") && !strings.Contains(path, "test") {
			settings = append(settings, settingsIn(testutil.Must(parser.ParseFile(token.NewFileSet(), path, nil, 0)))...)
		}
		return err
	}))
	slices.Sort(settings)

	for _, name := range []string{"ca", "ssl_ca_certs", "passfile", "sentinel_password_file", "sse", "KUBECONFIG"} {
		if !slices.Contains(settings, name) {
			t.Errorf("the test no longer finds the setting %s", name)
		}
	}
	for _, name := range slices.Compact(settings) {
		if !slices.Contains(slices.Concat(fileParameters, fileVariables, notRelativePaths), name) {
			t.Errorf("add %s to the lists in paths.go if it names a file, and otherwise to notRelativePaths", name)
		}
	}
}

// settingsIn returns the URL parameters that a source file accepts, and the variables that it reads.
func settingsIn(file *ast.File) (names []string) {
	named := func(n ast.Node, among string) bool {
		if selector, ok := n.(*ast.SelectorExpr); ok {
			n = selector.Sel
		}
		id, ok := n.(*ast.Ident)
		return ok && slices.Contains(strings.Fields(among), id.Name)
	}

	for n := range ast.Preorder(file) {
		var lists bool
		switch n := n.(type) {
		case *ast.CallExpr:
			lists = named(n.Fun, "Only Param Getenv LookupEnv")
		case *ast.KeyValueExpr:
			lists = named(n.Key, "Own Kept Renamed parameters")
		case *ast.ValueSpec:
			lists = named(n.Names[0], "libpqParameters")
		}
		if !lists {
			continue
		}

		for part := range ast.Preorder(n) {
			if text, ok := part.(*ast.BasicLit); ok && text.Kind == token.STRING {
				names = append(names, strings.Fields(testutil.Must(strconv.Unquote(text.Value)))...)
			}
		}
	}
	return names
}

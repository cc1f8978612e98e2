package drivers

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/config"
)

// urlParts returns the host, path and parameters of a valid URL whose server is down.
func urlParts(t *testing.T, scheme string) (host, path string, parameters []string) {
	const down = "127.0.0.1:9"
	const endpoint = "endpoint=http://" + down

	switch family, kind, _ := strings.Cut(scheme, "+"); {
	case kind == "quorum":
		return down + ",127.0.0.2:9,127.0.0.3:9", "/0", []string{"prefix=a", "ssl=false"}
	case kind == "sentinel":
		return down, "/main", []string{"client_name=a", "ca=/none"}
	case family == "redis", family == "rediss":
		return down, "/0", []string{"prefix=a", "db=0", "socket=/none", "ssl=true"}
	case family == "postgres", family == "postgresql":
		return "app@" + down, "/ops", []string{"sslmode=disable", "application_name=a", "user=app"}
	case family == "mysql":
		return "app@" + down, "/ops", []string{"charset=utf8", "table=a", "tls=false"}
	case family == "s3", family == "gs", family == "azblob":
		return "account", "/ops", []string{endpoint}
	case family == "firestore":
		return "project", "/ops", []string{endpoint, "database=a"}
	case family == "dynamodb":
		return "table", "", []string{endpoint}
	case family == "kubernetes":
		return "default", "", []string{"context=a"}
	case family == "sqlite":
		return "", t.TempDir() + "/db", []string{"mode=a"}
	}
	return down, "/ops", []string{"tls=false", "ca=/none"}
}

// shownOf opens the store at raw and reads from it. It returns everything that lockrun could print
// as a result, and the error of parsing raw.
func shownOf(raw string) (shown string, parseErr error) {
	_, parseErr = backends.ParseURL(raw)
	shown = fmt.Sprintln(parseErr, backends.Redact(raw), CheckURL(config.Store{URL: raw}))

	b, err := Open(&config.Config{Backends: []config.Store{{URL: raw}}, KeepLayout: true})
	if err != nil {
		return shown + err.Error(), parseErr
	}
	defer b.Close()

	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Millisecond)
	defer cancel()

	_, err = b.Status(ctx, "k")
	return shown + fmt.Sprintln(b.Name(), err), parseErr
}

func TestSecretAfterTheWrongSeparatorIsNeverShown(t *testing.T) {
	t.Setenv("AWS_REGION", "eu-west-1")
	t.Setenv("AWS_ACCESS_KEY_ID", "id")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "key")
	t.Setenv("AZURE_STORAGE_KEY", "a2V5")

	random := rand.New(rand.NewPCG(1, 2))
	pick := func(all ...string) string { return all[random.IntN(len(all))] }
	names := strings.Fields("password Password sslpassword pwd PWD secret client_secret token auth-token sig X-Amz-Signature")

	for _, scheme := range append(slices.Sorted(maps.Keys(ByScheme)), "jdbc:sqlserver") {
		host, path, parameters := urlParts(t, scheme)
		isSQL := slices.Contains([]string{"postgres", "postgresql", "mysql"}, scheme)

		for _, separator := range []string{"&", ";", ",", "?"} {
			for _, name := range names {
				slip := pick("", "", ";user=app") + separator + name + "=" + pick("hunter2", "a+hunter2", "a%2Fhunter2", "a=hunter2")
				query := "?" + parameters[0]

				var raw string
				var inPlace bool // the separator is the right one for that part of the URL
				switch part := random.IntN(3); {
				case part == 0:
					raw, inPlace = pick(host, strings.TrimSuffix(host, ":9")+"x")+slip+path+query, separator == "?"
				case part == 1 && scheme != "sqlite":
					raw, inPlace = host+path+slip+query, separator == "?"
				default:
					if last := pick(parameters...); last != parameters[0] {
						query += "&" + last
					}
					raw, inPlace = host+path+query+slip, separator == "&"
				}
				if inPlace {
					continue
				}

				raw = scheme + "://" + raw
				shown, err := shownOf(raw)
				if strings.Contains(shown, "hunter2") {
					t.Errorf("%s is shown as:\n%s", raw, shown)
				}
				if isSQL && err == nil {
					t.Errorf("%s is not refused", raw)
				}
			}
		}
	}
}

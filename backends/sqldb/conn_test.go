package sqldb

import (
	"context"
	"testing"

	"github.com/lockrun/lockrun/backends/backendtest"
)

// firstOnly simulates a proxy that runs only the first statement of a request, which returns no
// rows.
type firstOnly struct{}

func (firstOnly) query(context.Context, string) ([][][]byte, error) { return nil, nil }
func (firstOnly) close()                                            {}

func TestProxyThatDropsStatements(t *testing.T) {
	s := &Store{dialect: mysqlDialect, pool: newPool(func(context.Context) (conn, error) { return firstOnly{}, nil }, 0)}
	backendtest.Refuses(t, s, backendtest.Permanent, "multi-statement requests")
}

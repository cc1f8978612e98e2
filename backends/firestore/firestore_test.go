package firestore_test

import (
	"crypto/rand"
	"testing"

	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/backends/firestore"
	"github.com/lockrun/lockrun/internal/testserver"
)

var driver = backendtest.Driver[*firestore.Store](firestore.Open)

func TestStore(t *testing.T) {
	e := testserver.StartFirestore(t)
	backendtest.RunStore(t, func(t *testing.T) backendtest.Opener { return driver.Opener(t, e.URL(rand.Text())) })
	t.Run("Network", func(t *testing.T) { testNetwork(t, e) })
}

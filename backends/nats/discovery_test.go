package nats

import (
	"fmt"
	"testing"

	"github.com/lockrun/lockrun/backends/backendtest"
)

func TestAFullServerRefersTheClientToItsCluster(t *testing.T) {
	other := backendtest.Answering(t, "INFO {}\r\nPONG\r\n")
	full := backendtest.Answering(t, fmt.Sprintf("INFO {\"connect_urls\":[%q]}\r\n-ERR 'maximum connections exceeded'\r\n", other))

	if _, err := driver.Open(t, "nats://"+full+"/b").connect(t.Context()); err != nil {
		t.Error(err)
	}
}

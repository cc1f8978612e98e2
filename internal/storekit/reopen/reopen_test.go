package reopen_test

import (
	"testing"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/etcd"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/storekit/reopen"
)

func TestOnlyBuiltInNetworkStoresAreReopened(t *testing.T) {
	u := &backends.URL{Scheme: "etcd", Hosts: []string{"127.0.0.1"}}
	shared, err := etcd.Open(u, backends.Options{}) // does not connect
	if err != nil {
		t.Fatal(err)
	}

	type wrapper struct{ backends.Store }
	type embedder struct{ *etcd.Store }
	for name, driver := range map[string]backends.OpenFunc{
		"network": etcd.Open,
		"memory":  memory.Open,
		"shared":  func(*backends.URL, backends.Options) (backends.Store, error) { return shared, nil },
		"wrapped": func(*backends.URL, backends.Options) (backends.Store, error) { return &wrapper{shared}, nil },
		"embedded": func(*backends.URL, backends.Options) (backends.Store, error) {
			return &embedder{shared.(*etcd.Store)}, nil
		},
	} {
		_, again, err := reopen.Open(driver, u, backends.Options{})
		if again != nil {
			_, err = again()
		}
		if reopened := again != nil && err == nil; reopened != (name == "network") {
			t.Errorf("%s: reopened is %t (%v)", name, reopened, err)
		}
	}
}

package testserver

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"
)

// waitTimeout limits every wait for a server. It is long enough that a busy machine does not reach
// it unless the server is broken.
const waitTimeout = 3 * time.Minute

// await calls check until it returns nil. After waitTimeout, it fails the test with the last error.
func await(t TB, what string, check func() error) {
	t.Helper()
	if err := poll(check); err != nil {
		t.Fatalf("waited %v for %s: %v", waitTimeout, what, err)
	}
}

// poll is like await, but returns the error. The interval grows over time, because each check takes
// CPU time from a server that is starting.
func poll(check func() error) error {
	for began := time.Now(); ; time.Sleep(min(5*time.Millisecond+time.Since(began)/20, 100*time.Millisecond)) {
		if err := check(); err == nil || time.Since(began) > waitTimeout {
			return err
		}
	}
}

// call sends an HTTP request. Any status but 200 is an error.
func call(method, addr, path, body string) ([]byte, error) {
	req, err := http.NewRequest(method, "http://"+addr+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Authorization", "Bearer owner") // the Firestore emulator's admin; other servers ignore it
	r, err := (&http.Client{Timeout: waitTimeout / 4}).Do(req)
	if err != nil {
		return nil, err
	}
	defer r.Body.Close()
	reply, err := io.ReadAll(r.Body)
	if err == nil && r.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s: %s", path, r.Status, reply)
	}
	return reply, err
}

func get(addr, path string) ([]byte, error) { return call("GET", addr, path, "") }

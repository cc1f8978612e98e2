//go:build unix

package guard

import (
	"reflect"
	"syscall"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/fuzztest"
)

// FuzzOrders checks the messages that lockrun sends to its helper processes: a Command, an
// Assignment and CrashOrders. It only decodes the messages, and never follows them.
func FuzzOrders(f *testing.F) {
	list := []string{"a", "b=c"}
	f.Add(appendNumbers(appendList(appendList(appendText(nil, "/bin/job"), list), list), 1, 2, 3, 4, 5, 6))
	f.Add(appendNumbers(appendText(appendNumbers(nil, 1, 2, 3, 1, 5), "owner"), 6, 7))
	f.Add(CrashOrders{Text: "{}", Dir: "/", Env: list}.encode())
	f.Add(appendNumbers(nil, 0, 1<<40)) // a list that is longer than the message
	f.Add(appendNumbers(nil, -1))

	f.Fuzz(func(t *testing.T, body []byte) {
		if len(body) > 2<<10 {
			t.Skip("sending would block if the socket's buffer is small")
		}

		pair, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
		if err != nil {
			t.Fatal(err)
		}
		defer syscall.Close(pair[0])
		defer syscall.Close(pair[1])
		lockrun, helper := Socket(pair[0]), Socket(pair[1])

		sendBody := func() error { return lockrun.sendOrders(orders, body, nil) }
		receiveBody := func() *decoder {
			_, d, _, err := helper.receiveOrders()
			if err != nil {
				t.Fatal(err)
			}
			return d
		}

		roundTrip(t, len(body), sendBody, lockrun.Open, helper.receiveCommand)
		roundTrip(t, len(body), sendBody, lockrun.Assign,
			func() (Assignment, error) { return decodeAssignment(receiveBody(), nil) })
		roundTrip(t, len(body), sendBody,
			func(o *CrashOrders) error { return lockrun.SetCrashOrders(*o) },
			func() (*CrashOrders, error) { return decodeCrashOrders(receiveBody()) })
	})
}

// roundTrip receives the message that sendRaw sends. If the message is valid, roundTrip checks
// that it is received unchanged when it is sent again with send.
func roundTrip[M any](t *testing.T, size int, sendRaw func() error, send func(M) error, receive func() (M, error)) {
	var message M
	var err error
	fuzztest.LimitMemory(t, size, func() {
		if err := sendRaw(); err != nil {
			t.Fatal(err)
		}
		message, err = receive()
	})
	if err != nil {
		return
	}

	if err := send(message); err != nil {
		t.Fatal(err)
	}
	if again, err := receive(); err != nil || !reflect.DeepEqual(again, message) {
		t.Errorf("%+v became %+v after a round trip: %v", message, again, err)
	}
}

package sqldb

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

type quietConn struct{}

func (quietConn) query(context.Context, string) ([][][]byte, error) { return nil, nil }
func (quietConn) close()                                            {}

// A request must get the connection even though the listener immediately tries to borrow it again,
// and then cannot be interrupted for a round trip.
func TestARequestGetsTheConnectionThatItHasRecalled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const roundTrip = 40 * time.Millisecond
		p := newPool(func(context.Context) (conn, error) { return quietConn{}, nil }, 1)
		defer p.Close()

		listening, stop := context.WithCancel(t.Context())
		defer stop()
		go func() {
			for listening.Err() == nil {
				wait, interrupt := context.WithCancel(listening)
				if c, _, err := p.lend(listening, interrupt); err == nil {
					time.Sleep(roundTrip)
					<-wait.Done()
					p.takeBack(c, nil)
				}
				interrupt()
			}
		}()

		for range 20 {
			time.Sleep(time.Second)
			ctx, cancel := context.WithTimeout(t.Context(), roundTrip/2)
			_, _, err := p.exchange(ctx, func(ctx context.Context, c conn) ([][][]byte, error) { return c.query(ctx, "") })
			cancel()
			if err != nil {
				t.Error(err)
			}
		}

		time.Sleep(time.Second)
	})
}

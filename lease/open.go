package lease

import (
	"context"

	"github.com/lockrun/lockrun/backends"
)

// Over turns a function that opens a Store into one that opens a Backend. The store finds the password in its URL, wherever it was written.
func Over(open func(*backends.URL, backends.Options) (backends.Store, error)) backends.OpenFunc {
	return func(_ context.Context, u *backends.URL, o backends.Options) (backends.Backend, error) {
		c := *u
		if !c.HasPassword {
			c.Password = o.Password
		}
		s, err := open(&c, o)
		if err != nil {
			return nil, err
		}
		return New(s, o), nil
	}
}

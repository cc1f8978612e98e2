// Package parallel sends many requests concurrently.
package parallel

import (
	"cmp"
	"sync"
)

// Each calls f(i) for i from 0 to n-1, with up to 32 calls running concurrently, and returns one of
// their errors. It is for servers without batch requests.
func Each(n int, f func(i int) error) error {
	errs, slots := make([]error, n), make(chan struct{}, 32)
	var all sync.WaitGroup
	for i := range n {
		slots <- struct{}{}
		all.Go(func() { errs[i] = f(i); <-slots })
	}
	all.Wait()
	return cmp.Or(errs...)
}

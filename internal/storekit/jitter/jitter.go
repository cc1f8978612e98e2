// Package jitter provides the random numbers that keep hosts from acting in lockstep. The lease
// protocol uses it instead of math/rand, so that the simulator can replay a run.
package jitter

import "math/rand/v2"

var source = rand.Uint64

// N returns a random number in [0, n). n must be positive.
func N[T ~int | ~int64](n T) T { return T(source() % uint64(n)) }

// Shuffle puts the elements into a random order.
func Shuffle[T any](s []T) {
	rand.New(rand.NewPCG(source(), 0)).Shuffle(len(s), func(i, j int) { s[i], s[j] = s[j], s[i] })
}

// Simulate replaces the random source. Call it before any other function of this package.
func Simulate(random func() uint64) { source = random }

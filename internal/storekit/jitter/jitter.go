// Package jitter draws the random numbers that keep hosts from acting in step. The lease code gets all of its own here,
// so that the simulator can replay them.
package jitter

import "math/rand/v2"

var source = rand.Uint64

// N returns a number from 0 to n-1. n must be positive.
func N[T ~int | ~int64](n T) T { return T(source() % uint64(n)) }

// Shuffle puts the elements into a random order.
func Shuffle[T any](s []T) {
	rand.New(rand.NewPCG(source(), 0)).Shuffle(len(s), func(i, j int) { s[i], s[j] = s[j], s[i] })
}

// Simulate replaces the source of all numbers. Call it before the first one is drawn.
func Simulate(random func() uint64) { source = random }

//go:build !linux && !darwin && !freebsd

package sqlite

func network(string) string { return "" }

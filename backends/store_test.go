package backends_test

import "testing"

// This test cannot be in example_test.go, because pkg.go.dev shows the whole file of an example,
// including the store's methods, only if the file contains no tests.
func TestExampleStoreConforms(t *testing.T) { testMapStore(t) }

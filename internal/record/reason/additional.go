package reason

import "strings"

// IsFor reports whether a reason contains [For], as it does if the key is held by another job.
func IsFor(reason string) bool { return strings.Contains(reason, strings.TrimSuffix(For(""), `"`)) }

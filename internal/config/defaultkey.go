package config

import (
	"regexp"
	"sync"
)

var defaultKey = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`[a-z0-9_]-[0-9a-f]{8}(-\d+)?$`)
})

// IsDefaultKey reports whether key looks like one that lockrun crontab derived from a command, such
// as backup-1f2e3d4c.
func IsDefaultKey(key string) bool { return defaultKey().MatchString(key) }

package shellscript

import (
	"regexp"
	"strings"
	"sync"

	"mvdan.cc/sh/v3/syntax"
)

// MaxLine is the length of the longest line that OutputFile, LogPath and UseOfOutput parse. It is
// the limit of Debian's cron, and also bounds the parser's recursion.
const MaxLine = 998

// The expressions are compiled on first use, so that they do not slow down every start of lockrun.
var (
	plainPath = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^(~/|\$HOME/)?[\w./+-]+$`) })
	logName   = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`\.(log|err)$|(^|/)logs?/|^/proc/1/fd/`) })
)

// IsLogName reports whether file is named like a log, rather than like a file with a job's data.
func IsLogName(file string) bool { return logName().MatchString(file) }

// IsDevice reports whether file is under /dev or /proc, where a redirection destroys no data.
func IsDevice(file string) bool {
	return strings.HasPrefix(file, "/dev/") || strings.HasPrefix(file, "/proc/")
}

// Truncates reports whether a redirection empties its file.
func Truncates(n *syntax.Redirect) bool {
	return n.Op == syntax.RdrOut || n.Op == syntax.RdrAll || n.Op == syntax.ClbOut
}

func isPlainLog(file string) bool { return plainPath().MatchString(file) && IsLogName(file) }

// OutputFile reports whether line redirects its output to a file. It returns the file's name only
// if that is the plain path of a log.
func OutputFile(line string) (name string, redirected bool) {
	if len(line) > MaxLine {
		return "", false
	}

	s := Read(line, nil)
	switch file := s.Path(s.Output); {
	case s.Output == "", IsDevice(s.Output):
		return "", false
	case isPlainLog(file):
		return file, true
	}
	return "", true
}

// LogPath returns the path of the log that line may share with lockrun, or "". home replaces a
// leading ~ or $HOME.
func LogPath(line, home string) string {
	if len(line) > MaxLine {
		return ""
	}

	log := Read(line, nil).Log
	if first, rest, _ := strings.Cut(log, "/"); first == "~" || first == "$HOME" {
		return home + "/" + rest
	}
	return log
}

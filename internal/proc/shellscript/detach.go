package shellscript

import (
	"path"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

// findDetaching records whether call starts work that outlives the line and looks like a daemon.
// launchers are its words up to the program, and inner is the line that it runs with -c, if any.
func (r *scriptReader) findDetaching(call *syntax.CallExpr, launchers []string, inner Script) {
	var isolates bool
	for i, word := range launchers {
		name := path.Base(word)
		isolates = isolates || name == "nohup" || name == "setsid"
		r.Detaches = r.Detaches || name == "setsid" && !setsidWaits(launchers[i+1:])
	}

	inBackground := r.backgroundEnd.After(call.Pos())
	r.isolatedInBackground = r.isolatedInBackground || inBackground && (isolates || inner.isolates) || isolates && inner.Background
	r.isolates = r.isolates || isolates || inner.isolates
	r.Detaches = r.Detaches || inner.Detaches
}

// setsidWaits reports whether the options at the start of args include --wait.
func setsidWaits(args []string) bool {
	if end := slices.IndexFunc(args, func(arg string) bool { return !strings.HasPrefix(arg, "-") }); end >= 0 {
		args = args[:end]
	}
	return strings.Contains(strings.Join(args, " "), "w") // no other option of setsid contains a w
}

// Package urlparams translates the URL parameters of other programs into lockrun's, so that a URL can be pasted as it is.
package urlparams

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/backends"
)

// TLS is what one parameter says about TLS.
type TLS int

// The last five are modes, from the weakest to the strongest.
const (
	Nothing TLS = iota
	On          // with all checks, unless another parameter says NoName or NoChecks
	NoName
	NoChecks

	Off
	Preferred
	SkipVerify
	VerifyCA
	VerifyFull
)

// Values maps the values of a parameter, in lower case, to what they say.
type Values map[string]TLS

// Switch returns the values of a parameter that is true or false.
func Switch(yes, no TLS) Values { return Values{"true": yes, "1": yes, "false": no, "0": no} }

// modes are the values of lockrun's parameter tls.
var modes = map[TLS]string{
	Off: "false", Preferred: "preferred", SkipVerify: "skip-verify", VerifyCA: "verify-ca", VerifyFull: "true",
}

// Table lists the parameters of one store.
type Table struct {
	Own     []string          // named in the error about an unknown parameter
	Kept    string            // more that stay as they are, separated by spaces
	Ignored string            // those that tune another client, and affect neither the lock nor its protection
	Renamed map[string]string // from their name to ours
	TLS     map[string]Values // together they become the parameter tls
}

// Translate returns a copy of u that has only the parameters in Own and Kept, or a *backends.UsageError.
// scheme is what the URL's scheme says about TLS.
func (t Table) Translate(u *backends.URL, scheme TLS) (*backends.URL, error) {
	ours := *u
	ours.Query = map[string][]string{}
	said := []TLS{scheme}

	for _, name := range slices.Sorted(maps.Keys(u.Query)) {
		for _, value := range u.Query[name] {
			switch {
			case t.TLS[name] != nil:
				meaning, known := t.TLS[name][strings.ToLower(value)]
				if !known {
					choices := strings.Join(slices.Sorted(maps.Keys(t.TLS[name])), ", ")
					return nil, u.Wrong(fmt.Sprintf("%s cannot be %.40q", name, value), "one of "+choices)
				}

				said = append(said, meaning)
				if slices.Contains(strings.Fields(t.Kept), name) {
					ours.Query[name] = u.Query[name]
				}
			case t.Renamed[name] != "":
				ours.Query[t.Renamed[name]] = append(ours.Query[t.Renamed[name]], value)
			case !slices.Contains(strings.Fields(t.Ignored), name):
				ours.Query[name] = append(ours.Query[name], value)
			}
		}
	}

	if err := t.checkNames(&ours); err != nil {
		return nil, err
	}

	setMode(&ours, strongest(said))
	return &ours, nil
}

// checkNames is URL.Only, with a message that leaves out the names in Kept that the URL does not use.
func (t Table) checkNames(u *backends.URL) error {
	used := slices.DeleteFunc(strings.Fields(t.Kept), func(name string) bool {
		return u.Query[name] == nil || slices.Contains(t.Own, name)
	})
	return u.Only(slices.Concat(t.Own, used)...)
}

// strongest returns the most protection that any parameter asks for.
func strongest(said []TLS) TLS {
	mode := slices.Max(said)

	switch {
	case mode >= SkipVerify, !slices.Contains(said, On):
		return mode
	case slices.Contains(said, NoChecks):
		return SkipVerify
	case slices.Contains(said, NoName):
		return VerifyCA
	}

	return On
}

// setMode raises the parameter tls to mode. It leaves a value that it does not know for URL.OptionalTLS to judge.
func setMode(u *backends.URL, mode TLS) {
	given := Nothing
	for known, value := range modes {
		if u.Param("tls") == value {
			given = known
		}
	}
	if given == Nothing && u.Param("tls") != "" {
		return
	}

	if mode == On && given < SkipVerify {
		mode = VerifyFull
	}
	if value := modes[max(mode, given)]; value != "" {
		u.Query["tls"] = []string{value}
	}
}

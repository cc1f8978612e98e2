// Package urlparams translates the URL parameters of other clients into lockrun's, so that an
// existing connection URL works unchanged.
package urlparams

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/backends"
)

// TLS is the TLS setting that one URL parameter implies.
type TLS int

// The values from Off onward are complete modes, ordered from weakest to strongest.
const (
	Nothing TLS = iota
	On          // full verification, unless another parameter implies NoName or NoChecks
	NoName
	NoChecks

	Off
	Preferred
	SkipVerify
	VerifyCA
	VerifyFull
)

// Values maps a parameter's lower-case values to the TLS settings that they imply.
type Values map[string]TLS

// Switch returns the Values of a boolean parameter.
func Switch(yes, no TLS) Values { return Values{"true": yes, "1": yes, "false": no, "0": no} }

// modes maps each mode to its value in lockrun's "tls" parameter.
var modes = map[TLS]string{
	Off: "false", Preferred: "preferred", SkipVerify: "skip-verify", VerifyCA: "verify-ca", VerifyFull: "true",
}

// Table describes the URL parameters that one store accepts.
type Table struct {
	Own  []string // lockrun's own, listed in the error for an unknown one
	Kept string   // others that are passed through, space-separated
	// Ignored lists, space-separated, the tuning options of other clients that affect neither
	// locking nor security.
	Ignored string
	Renamed map[string]string // maps another client's name to lockrun's
	TLS     map[string]Values // combined into the "tls" parameter
}

// Translate returns a copy of u that has only the parameters in Own and Kept, or a
// *backends.UsageError. scheme is the TLS setting that the URL's scheme implies.
func (t Table) Translate(u *backends.URL, scheme TLS) (*backends.URL, error) {
	ours := *u
	ours.Query = map[string][]string{}
	settings := []TLS{scheme}

	for _, name := range slices.Sorted(maps.Keys(u.Query)) {
		for _, value := range u.Query[name] {
			switch {
			case t.TLS[name] != nil:
				meaning, known := t.TLS[name][strings.ToLower(value)]
				if !known {
					choices := strings.Join(slices.Sorted(maps.Keys(t.TLS[name])), ", ")
					return nil, u.Wrong(fmt.Sprintf("%s cannot be %.40q", name, value), "one of "+choices)
				}

				settings = append(settings, meaning)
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

	setMode(&ours, strongest(settings))
	return &ours, nil
}

// checkNames is URL.Only, with a message that leaves out the names in Kept that the URL does not
// use.
func (t Table) checkNames(u *backends.URL) error {
	used := slices.DeleteFunc(strings.Fields(t.Kept), func(name string) bool {
		return u.Query[name] == nil || slices.Contains(t.Own, name)
	})
	return u.Only(slices.Concat(t.Own, used)...)
}

// strongest returns the most secure mode that the settings request.
func strongest(settings []TLS) TLS {
	mode := slices.Max(settings)

	switch {
	case mode >= SkipVerify, !slices.Contains(settings, On):
		return mode
	case slices.Contains(settings, NoChecks):
		return SkipVerify
	case slices.Contains(settings, NoName):
		return VerifyCA
	}

	return On
}

// setMode raises u's "tls" parameter to at least mode. It leaves an unknown value unchanged, for
// URL.OptionalTLS to validate.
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

package logins

import (
	"cmp"
	"errors"
	"strings"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/reword"
	"github.com/lockrun/lockrun/internal/storekit/secret"
)

// NameFile annotates an authentication error with the file, if any, from which the URL's
// credentials were read.
func NameFile(u *backends.URL, refusal error) error {
	file := cmp.Or(u.Param("credentials"), secret.OriginOf(u).File)
	if !u.HasPassword {
		file = cmp.Or(u.PasswordFile, file)
	}

	return From(file, refusal)
}

// From annotates an authentication error with the name of the credentials file.
func From(file string, refusal error) error {
	if refusal == nil || file == "" {
		return refusal
	}

	from := " (credentials from " + file + ")"

	known, explained := errors.AsType[*backends.Error](refusal)
	if !explained {
		return reword.Wrap(strings.TrimSuffix(refusal.Error(), ".")+from, refusal)
	}

	named := *known
	named.Err = reword.Wrap(known.Err.Error()+from, known.Err)

	return &named
}

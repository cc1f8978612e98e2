package installed

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"runtime"
	"strconv"
	"strings"
	"syscall"

	"github.com/lockrun/lockrun/internal/cli/crontab"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/ui"
)

// Account is the user account under which cron runs a job.
type Account struct {
	name, home string
	uid, gid   string
}

// thisAccount returns the current user's account. It falls back to USER and HOME in env if the user
// has no entry in /etc/passwd.
func thisAccount(env []string) Account {
	uid := strconv.Itoa(os.Getuid())
	if u, err := user.LookupId(uid); err == nil {
		return Account{name: u.Username, home: u.HomeDir, uid: uid, gid: u.Gid}
	}
	return Account{name: config.Variable(env, "USER"), home: config.Variable(env, "HOME"), uid: uid}
}

// AccountOf returns the named account, or the current user's account if name is "".
func AccountOf(name string, env []string) (Account, error) {
	if name == "" {
		return thisAccount(env), nil
	}

	u, err := user.Lookup(name)
	if err != nil {
		return Account{}, fmt.Errorf("there is no user %s in /etc/passwd", ui.Quoted(name))
	}
	return Account{name: u.Username, home: u.HomeDir, uid: u.Uid, gid: u.Gid}, nil
}

// IsOther reports whether a is not the current user's account.
func (a Account) IsOther() bool { return a.uid != strconv.Itoa(os.Getuid()) }

// hasPrivateGroup reports whether the account is not root and its primary group has the same name
// as the user.
func (a Account) hasPrivateGroup() bool {
	group, err := user.LookupGroupId(a.gid)
	return err == nil && group.Name == a.name && a.uid != "0"
}

// Usable reports whether the current user can start a process as a.
func (a Account) Usable() bool { return !a.IsOther() || os.Getuid() == 0 }

// Access is a kind of file access.
type Access string

// These values appear in messages.
const (
	Read  Access = "read"
	Start Access = "start"
)

// IsDenied reports whether the account is known to lack access to path. It tests the access in a
// process that runs as the account, so that parent directories, groups and ACLs apply as they will
// for the job.
func (a Account) IsDenied(access Access, path string) bool {
	credential, err := a.credential(crontab.IDProgram)
	if err != nil {
		return false
	}

	flag := map[Access]string{Read: "-r", Start: "-x"}[access]
	test := exec.Command("/bin/sh", "-c", `test "$1" "$2"`, "sh", flag, path)
	test.Dir, test.Env, test.SysProcAttr = "/", []string{}, &syscall.SysProcAttr{Credential: credential}

	// Any other error means that the test did not run, as when a user other than root tries to
	// switch users.
	_, denied := errors.AsType[*exec.ExitError](test.Run())
	return denied
}

// credential returns the user and group IDs that cron would use for the account, or nil for the
// current user. id is the path of id(1).
func (a Account) credential(id string) (*syscall.Credential, error) {
	if !a.IsOther() {
		return nil, nil
	}

	groups, err := a.groups(id)
	if err != nil {
		return nil, fmt.Errorf("cannot read the groups of %s: %w", a.name, err)
	}

	var ids []uint32
	for _, text := range append([]string{a.uid, a.gid}, groups...) {
		n, err := strconv.ParseUint(text, 10, 32)
		if err != nil {
			return nil, fmt.Errorf("cannot read the user and group ids of %s: %w", a.name, err)
		}
		ids = append(ids, uint32(n))
	}
	return &syscall.Credential{Uid: ids[0], Gid: ids[1], Groups: ids[2:]}, nil
}

// groups returns the account's group IDs. It prefers id(1), which like cron sees LDAP groups,
// whereas a statically linked lockrun sees only /etc/group.
func (a Account) groups(id string) ([]string, error) {
	const maxGroupsOnMacOS = 16 // the limit of setgroups(2)

	out, err := exec.Command(id, "-G", "--", a.name).Output()
	groups := strings.Fields(string(out))
	if errors.Is(err, os.ErrNotExist) {
		groups, err = (&user.User{Username: a.name, Uid: a.uid, Gid: a.gid}).GroupIds()
	}

	if runtime.GOOS == "darwin" {
		groups = groups[:min(len(groups), maxGroupsOnMacOS)]
	}
	return groups, err
}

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

// Account is the user as whom cron starts a line.
type Account struct {
	name, home string
	uid, gid   string
}

// thisAccount returns this user's. env stands in for a missing entry in /etc/passwd.
func thisAccount(env []string) Account {
	uid := strconv.Itoa(os.Getuid())
	if u, err := user.LookupId(uid); err == nil {
		return Account{name: u.Username, home: u.HomeDir, uid: uid, gid: u.Gid}
	}
	return Account{name: config.Variable(env, "USER"), home: config.Variable(env, "HOME"), uid: uid}
}

// AccountOf returns the account with this name, or for "" that of this user.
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

func (a Account) isOther() bool { return a.uid != strconv.Itoa(os.Getuid()) }

// hasOwnGroup reports whether the account is not root, and has a group of its own name.
func (a Account) hasOwnGroup() bool {
	group, err := user.LookupGroupId(a.gid)
	return err == nil && group.Name == a.name && a.uid != "0"
}

// Usable reports whether this user can start a process of the account.
func (a Account) Usable() bool { return !a.isOther() || os.Getuid() == 0 }

// Access is a use of a file.
type Access string

// The words are those of a message.
const (
	Read  Access = "read"
	Start Access = "start"
)

// IsDenied reports whether the account is known to lack an access. A process of that account tries it, so that folders, groups
// and ACLs count as they will for the job.
func (a Account) IsDenied(access Access, path string) bool {
	credential, err := a.credential(crontab.IDProgram)
	if err != nil {
		return false
	}

	flag := map[Access]string{Read: "-r", Start: "-x"}[access]
	test := exec.Command("/bin/sh", "-c", `test "$1" "$2"`, "sh", flag, path)
	test.Dir, test.Env, test.SysProcAttr = "/", []string{}, &syscall.SysProcAttr{Credential: credential}

	_, denied := errors.AsType[*exec.ExitError](test.Run()) // only root can start it for another user
	return denied
}

// credential returns the ids that cron gives to a process of the account, or nil if that is this user. id is the path of that program.
func (a Account) credential(id string) (*syscall.Credential, error) {
	if !a.isOther() {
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

// groups asks the program id. Like cron it knows the groups of LDAP, while a static lockrun sees only /etc/group.
func (a Account) groups(id string) ([]string, error) {
	const mostOnMacOS = 16 // setgroups refuses more

	out, err := exec.Command(id, "-G", "--", a.name).Output()
	groups := strings.Fields(string(out))
	if errors.Is(err, os.ErrNotExist) {
		groups, err = (&user.User{Username: a.name, Uid: a.uid, Gid: a.gid}).GroupIds()
	}

	if runtime.GOOS == "darwin" {
		groups = groups[:min(len(groups), mostOnMacOS)]
	}
	return groups, err
}

package installed

import (
	"os"
	"testing"

	"github.com/lockrun/lockrun/internal/cli/crontab"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// Debian's cron follows a symbolic link in cron.d only if root owns both the link and its target.
func TestSymlinkOwnedByAnotherUserIsIgnored(t *testing.T) {
	if os.Getuid() != 0 {
		t.Skip("changing a link's owner requires root")
	}

	for owner, ignored := range map[int]bool{0: false, 65534: true} {
		cron := hostWith(t, crontab.Vixie, "linux", "etc/cron.d/other", "other")
		target, link := cron.path("etc/shop.cron"), cron.path("etc/cron.d/shop")
		write(t, target, "shop", 0o644)
		testutil.Check(t, os.Symlink(target, link))
		testutil.Check(t, os.Lchown(link, owner, owner))

		in, err := cron.File(link, nil).Read()
		testutil.Check(t, err)
		if in.Ignored != ignored {
			t.Errorf("link owned by user %d: got %+v", owner, in)
		}
	}
}

func TestHardLinkedCrontabIsIgnoredUntilReplaced(t *testing.T) {
	cron := hostWith(t, crontab.Vixie, "linux", "etc/cron.d/shop", "shop")
	testutil.Check(t, os.Link(cron.path("etc/cron.d/shop"), cron.path("etc/copy")))
	file := cron.File(cron.path("etc/cron.d/shop"), []string{"HOME=" + t.TempDir()})

	before, err := file.Read()
	testutil.Check(t, err)
	_, err = file.Replace(before, before.Text)
	testutil.Check(t, err)
	after, err := file.Read()
	testutil.Check(t, err)

	if !before.Ignored || after.Ignored {
		t.Errorf("before: %+v; after: %+v", before, after)
	}
}

package testscripts

import (
	"path/filepath"

	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

func (d *document) severalKeys() {
	d.withProd()

	const busy = "touch started; exec sleep 600"
	for name, text := range map[string]string{
		"purge.sh": busy, "deploy.sh": "echo deploying",
	} {
		testutil.WriteFile(d.t, filepath.Join(d.dir, "work", name), "#!/bin/sh\n"+text+"\n", 0o755)
	}

	d.run()
}

package testscripts

import "path/filepath"

func (d *document) severalKeys() {
	d.withProd()

	const busy = "touch started; exec sleep 600"
	for name, text := range map[string]string{
		"purge.sh": busy, "deploy.sh": "echo deploying",
	} {
		write(d.t, filepath.Join(d.dir, "work", name), []byte("#!/bin/sh\n"+text+"\n"), 0o755)
	}

	d.run()
}

package main

import "path/filepath"

var arm64Cases = []testCase{
	{"scripts/smoke passes on an emulated kernel", smokeOnARM},
}

// armInit is PID 1 of the emulated machine. It raises the store timeout, because emulation is slow.
const armInit = `#!/bin/busybox sh
/bin/busybox --install -s /bin
mount -t proc proc /proc
mount -t devtmpfs dev /dev
export PATH=/bin HOME=/tmp LOCKRUN_BACKEND_TIMEOUT=2m

echo "machine: $(uname -m)"
sh /smoke /bin/lockrun
poweroff -f
`

func smokeOnARM(*trial) {
	root := filepath.Join(scratchDir, "initramfs")
	write(root+"/init", armInit)

	const pack = `cd "$1"
mkdir bin dev proc tmp
cp "$2/arm64/busybox" bin/busybox
cp "$3/lockrun-arm64" bin/lockrun
cp "$4/scripts/smoke" smoke
chmod +x init
find . | cpio --quiet -o -H newc >../initramfs.cpio`
	try("sh", "-ec", pack, "sh", root, cacheDir, programsDir, repoDir).must()

	console := try("qemu-system-aarch64", "-M", "virt", "-cpu", "cortex-a57", "-m", "1G", "-smp", "2", "-nic", "none", "-nographic",
		"-no-reboot", "-kernel", cacheDir+"/arm64/kernel", "-initrd", root+".cpio", "-append", "console=ttyAMA0 quiet panic=-1").must()

	wantText(console, "machine: aarch64")
	wantText(console, "smoke: ok")
}

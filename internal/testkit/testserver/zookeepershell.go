package testserver

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
)

// DeleteAll deletes a node and its children with ZooKeeper's own shell, as an administrator would.
func (z *ZooKeeper) DeleteAll(path string) error {
	return runAs("", append(z.shell(), "deleteall", path)...)
}

// Administer runs commands in ZooKeeper's shell, which continues after a command is rejected.
func (z *ZooKeeper) Administer(commands ...string) {
	z.t.Helper()

	argv := z.shell()
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Stdin = strings.NewReader(fmt.Sprintln(strings.Join(commands, "\n")))

	if out, err := cmd.CombinedOutput(); err != nil {
		z.t.Fatalf("%s: %q: %v: %s", z.name, commands, err, out)
	}
}

func (z *ZooKeeper) shell() []string {
	jars := find("zookeeper.jar")
	jars += ":" + filepath.Join(filepath.Dir(jars), "commons-cli.jar")

	return jvm("-cp", jars, "org.apache.zookeeper.ZooKeeperMain", "-server", z.Addr())
}

package testserver

import (
	"os"
	"path/filepath"
	"runtime"
)

// jvm returns the command line of a JVM that starts quickly and stays small.
func jvm(args ...string) []string {
	return append([]string{find("java"), "-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData"}, args...)
}

// classArchive returns the JVM option that loads a server's class data sharing archive, which
// halves the CPU time of its startup. If the archive is not cached, classArchive calls start with
// the option that creates it.
func classArchive(t TB, name string, start func(option string) *Process) string {
	t.Helper()
	dir, err := cached(name+"/archive-"+runtime.GOARCH, func(dir string) error {
		start("-XX:ArchiveClassesAtExit=" + filepath.Join(dir, "jsa")).Quit()
		_, err := os.Stat(filepath.Join(dir, "jsa")) // the JVM writes it on exit
		return err
	})
	if err != nil {
		t.Fatalf("preparing %s: %v", name, err)
	}

	return "-XX:SharedArchiveFile=" + filepath.Join(dir, "jsa")
}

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

// classArchive returns the JVM's option for an archive of a server's classes, which halves the processor time of its start.
// To make the archive, start is called once with another option.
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

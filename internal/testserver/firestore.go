package testserver

import (
	"fmt"
	"net/http"
)

// Firestore is Google's own emulator of it. It keeps everything in memory, so that a restart loses it.
type Firestore struct{ *Process }

// StartFirestore starts one emulator. Any project and any database exist in it.
func StartFirestore(t TB) *Firestore {
	t.Helper()
	const jar = "cloud-firestore-emulator.jar"
	Need(t, jar, "java")
	f := &Firestore{prepare(t, "the Firestore emulator")}
	// The flags make Java start sooner and stay small; nothing here runs long enough for its second compiler.
	f.argv = []string{find("java"), "-Duser.language=en", "-Djava.io.tmpdir=" + f.dir, "-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1",
		"-cp", find(jar), "com.google.cloud.datastore.emulator.firestore.CloudFirestore", "--host=127.0.0.1", fmt.Sprint("--port=", f.port)}
	f.ready = f.warmUp
	run(f.Process)
	return f
}

// URL is how lockrun is told of a collection in this emulator.
func (f *Firestore) URL(collection string) string {
	return "firestore://lockrun-test/" + collection + "?endpoint=http://" + f.Addr()
}

// Clear removes every document of the project that URL names.
func (f *Firestore) Clear() {
	f.t.Helper()
	if _, err := call(http.MethodDelete, f.Addr(), "/emulator/v1/projects/lockrun-test/databases/(default)/documents", ""); err != nil {
		f.t.Fatalf("emptying %s: %v", f.name, err)
	}
}

// warmUp asks for one of each kind of request in a project of its own. The first of them takes seconds on a busy machine,
// longer than clients wait, as Java loads what it needs only then.
func (f *Firestore) warmUp() error {
	const database = "projects/warm-up/databases/(default)/documents"
	for _, ask := range [][2]string{
		{"commit", `{"writes":[{"update":{"name":"` + database + `/a/b","fields":{"c":{"integerValue":"1"}}}}]}`},
		{"batchGet", `{"documents":["` + database + `/a/b"]}`},
		{"runQuery", `{"structuredQuery":{"from":[{"collectionId":"a"}],"orderBy":[{"field":{"fieldPath":"c"}}]}}`},
	} {
		if _, err := call(http.MethodPost, f.Addr(), "/v1/"+database+":"+ask[0], ask[1]); err != nil {
			return err
		}
	}
	return nil
}

package testserver

import (
	"fmt"
	"net/http"
	"os"
)

// Firestore is Google's emulator. It keeps its data in memory, so a restart loses it.
type Firestore struct{ *Process }

// StartFirestore starts one emulator, which accepts any project and database name.
func StartFirestore(t TB) *Firestore {
	t.Helper()
	const jar = "cloud-firestore-emulator.jar"
	Need(t, jar, "java")
	path := find(jar)

	info, err := os.Stat(path)
	if err != nil {
		t.Fatalf("preparing the Firestore emulator: %v", err)
	}
	return newFirestore(t, path, classArchive(t, fmt.Sprint("firestore-", info.ModTime().Unix()), func(option string) *Process {
		return newFirestore(t, path, option).Process
	}))
}

func newFirestore(t TB, jar, option string) *Firestore {
	t.Helper()
	f := &Firestore{prepare(t, "the Firestore emulator")}
	f.argv = jvm(option, "-Duser.language=en", "-Djava.io.tmpdir="+f.dir,
		"-cp", jar, "com.google.cloud.datastore.emulator.firestore.CloudFirestore", "--host=127.0.0.1", fmt.Sprint("--port=", f.port))
	f.ready = f.warmUp
	run(f.Process)
	return f
}

// URL returns the backend URL of a collection in this emulator.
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

// warmUp sends each kind of request once. Java loads classes on first use, which can outlast a
// client's timeout on a busy machine.
func (f *Firestore) warmUp() error {
	const database = "projects/warm-up/databases/(default)/documents"
	for _, request := range [][2]string{
		{"commit", `{"writes":[{"update":{"name":"` + database + `/a/b","fields":{"c":{"integerValue":"1"}}}}]}`},
		{"batchGet", `{"documents":["` + database + `/a/b"]}`},
		{"runQuery", `{"structuredQuery":{"from":[{"collectionId":"a"}],"orderBy":[{"field":{"fieldPath":"c"}}]}}`},
	} {
		if _, err := call(http.MethodPost, f.Addr(), "/v1/"+database+":"+request[0], request[1]); err != nil {
			return err
		}
	}
	return nil
}

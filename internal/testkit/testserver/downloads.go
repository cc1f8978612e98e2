package testserver

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
)

// download describes how to install a program that Debian does not package.
type download struct {
	subdir  string // subdirectory of the cache; includes the version
	install func(dir string) error
}

var downloads = map[string]download{
	"azblob":   npm("azurite@3.37.0"),
	"browser":  npm("playwright-core@1.66.0", "axe-core@4.14.1"), // axe-core checks accessibility
	"dynamodb": npm("dynalite@4.0.0"),
	"gs":       goInstall("github.com/fsouza/fake-gcs-server@v1.56.1", "-N", "-l"), // large, so skip optimisation
	"kafka":    {"kafka-" + kafkaVersion + "-1", fetchKafka},
	"mysql":    condaForge("mysql-server=" + mysqlVersion),
	"nats":     goInstall("github.com/nats-io/nats-server/v2@v2.15.3"),
	"redis8":   condaForge("redis-server=8.8"),
	"s3":       goInstall("github.com/johannesboyne/gofakes3/cmd/gofakes3@v1.2.0"),
	"weed":     condaForge("seaweedfs=4.18"),
}

// Download installs the named programs unless they are already cached, so that the tests need no
// network. It installs them concurrently, because some are limited by the network and others by the
// compiler.
func Download(names ...string) error {
	failures := make([]error, len(names))

	var all sync.WaitGroup
	for i, name := range names {
		all.Go(func() {
			if err := downloadOne(name); err != nil {
				failures[i] = fmt.Errorf("cannot install %s: %w", name, err)
			}
		})
	}
	all.Wait()

	return errors.Join(failures...)
}

func downloadOne(name string) error {
	d, known := downloads[name]
	if !known {
		return errors.New("downloads.go does not list it")
	}

	_, err := cached(d.subdir, func(dir string) error {
		fmt.Printf("installing for the tests: %s, into %s\n", d.subdir, filepath.Dir(dir))
		return d.install(dir)
	})
	return err
}

// fetched returns the directory of a downloaded program, or calls [Missing] if it is not installed.
func fetched(t TB, name string) string {
	t.Helper()
	notShort(t, name)

	dir, err := cached(downloads[name].subdir, func(string) error { return errors.New("run make ci-needs") })
	if err != nil {
		Missing(t, name+" is missing here: "+err.Error())
	}

	return dir
}

// npm installs packages for Node.js.
func npm(packages ...string) download {
	return download{strings.Join(packages, "-"), func(dir string) error {
		install := []string{"npm", "install", "--prefix", dir, "--no-audit", "--no-fund", "--ignore-scripts"}
		return runAs("", append(install, packages...)...)
	}}
}

// goInstall builds a Go program without debug information. The standard library keeps its default
// compiler flags, so that it comes from the build cache.
func goInstall(version string, compilerFlags ...string) download {
	gcflags := "-gcflags=all=-dwarf=false " + strings.Join(compilerFlags, " ")

	return download{strings.ReplaceAll(version, "/", "-"), func(dir string) error {
		return runAs("", "env", "GOBIN="+dir, "GOFLAGS=", "go", "install", gcflags, "-gcflags=std=", "-ldflags=-s -w", version)
	}}
}

// micromamba serializes invocations of micromamba, which share one package cache.
var micromamba sync.Mutex

// condaForge installs a conda-forge package into the subdirectory env.
func condaForge(spec string) download {
	return download{strings.ReplaceAll(spec, "=", "-"), func(dir string) error {
		micromamba.Lock()
		defer micromamba.Unlock()

		return runAs("", "micromamba", "create", "-qy", "-p", dir+"/env", "--override-channels", "-c", "conda-forge", spec)
	}}
}

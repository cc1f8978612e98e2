package main

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"regexp"
)

const (
	pauseImage  = "registry.example/pause:1"
	scriptImage = "registry.example/script:1" // has a shell, unlike the examples' images
)

// image is a container image that is built locally from a few programs, so that nothing is pulled.
type image struct {
	name  string
	files map[string]string // source files, by path in the image

	User       string
	Env        []string
	Entrypoint []string
}

// importImages builds the images that the examples refer to, and imports them into containerd.
func importImages() {
	const lockrun, job = programsDir + "/lockrun", programsDir + "/platforms"

	images := []image{
		{name: pauseImage, files: map[string]string{"sleep": "/bin/busybox"}, User: "65535", Entrypoint: []string{"/sleep", "2147483647"}},
		{name: "registry.example/platform/lockrun:1.0", files: map[string]string{"usr/bin/lockrun": lockrun}, User: installerUser()},
		{name: scriptImage, files: map[string]string{"bin/sh": "/bin/busybox", "bin/lockrun": lockrun, "usr/local/bin/order-reconcile": job},
			Env: []string{"PATH=/bin"}},

		// A third-party image, which has no lockrun, time zone database or /etc/passwd.
		{name: "vendor.example/reports:4.2", files: map[string]string{"app/report": job, "app/sleep": "/bin/busybox", "app/wget": "/bin/busybox"},
			User: "1000", Env: []string{"PATH=/app"}},
	}
	for _, name := range []string{"order-reconcile", "order-relay"} { // as built by examples/kubernetes/Dockerfile
		images = append(images, image{
			name: "registry.example/" + name + ":1.0", files: map[string]string{"usr/local/bin/lockrun": lockrun, "usr/local/bin/" + name: job},
			User: "65532", Env: []string{"PATH=/usr/local/bin"}, Entrypoint: []string{"lockrun"},
		})
	}

	for _, i := range images {
		file := write(scratchDir+"/image.tar", i.archive())
		try("ctr", "-n", "k8s.io", "images", "import", file).must()
		check(os.Remove(file))
	}
}

// installerUser returns the USER of lockrun's Dockerfile, or "" for root.
func installerUser() string {
	line := regexp.MustCompile(`(?m)^USER (.*)`).FindStringSubmatch(example("../packaging/Dockerfile"))
	if line == nil {
		return ""
	}
	return line[1]
}

// archive returns the image in the format of docker save.
func (i image) archive() string {
	contents := map[string]string{}
	for path, source := range i.files {
		contents[path] = read(source)
	}
	layer := tarOf(contents)

	config, err := json.Marshal(map[string]any{
		"architecture": "amd64", "os": "linux", "config": i,
		"rootfs": map[string]any{"type": "layers", "diff_ids": []string{fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(layer)))}},
	})
	check(err)

	manifest := fmt.Sprintf(`[{"Config": "config.json", "RepoTags": [%q], "Layers": ["layer.tar"]}]`, i.name)
	return tarOf(map[string]string{"manifest.json": manifest, "config.json": string(config), "layer.tar": layer})
}

func tarOf(contents map[string]string) string {
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)

	for path, content := range contents {
		check(w.WriteHeader(&tar.Header{Name: path, Mode: 0o755, Size: int64(len(content))}))
		_, err := w.Write([]byte(content))
		check(err)
	}

	check(w.Close())
	return archive.String()
}

package kubeauth

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/lockrun/lockrun/internal/storekit/secret"
)

// kubeconfig holds the merged contents of one or more kubeconfig files.
type kubeconfig struct {
	Current                   string `yaml:"current-context"`
	Contexts, Clusters, Users []kubeEntry
}

// kubeEntry is a context, cluster or user in a kubeconfig. readContext returns an entry with all
// three filled in.
type kubeEntry struct {
	Name    string
	Context struct{ Cluster, User string }
	Cluster kubeCluster
	User    kubeUser
}

type kubeCluster struct {
	Server     string
	CAFile     string `yaml:"certificate-authority"`
	CA         string `yaml:"certificate-authority-data"`
	ServerName string `yaml:"tls-server-name"`
	Insecure   bool   `yaml:"insecure-skip-tls-verify"`
	Proxy      string `yaml:"proxy-url"`
	Extensions []struct {
		Name      string
		Extension any
	}
}

type kubeUser struct {
	Token              string
	TokenFile          string `yaml:"tokenFile"`
	CertFile           string `yaml:"client-certificate"`
	Cert               string `yaml:"client-certificate-data"`
	KeyFile            string `yaml:"client-key"`
	Key                string `yaml:"client-key-data"`
	Username, Password string
	Exec               kubePlugin
	Provider           struct{ Name string } `yaml:"auth-provider"`

	As       string
	AsUID    string              `yaml:"as-uid"`
	AsGroups []string            `yaml:"as-groups"`
	AsExtra  map[string][]string `yaml:"as-user-extra"`
}

// readContext returns the named context, or the current context if name is "", from a list of
// kubeconfig files. As in kubectl, some of the files may be missing.
func readContext(list, name string) (kubeEntry, error) {
	var k kubeconfig
	for _, file := range filepath.SplitList(list) {
		err := k.add(file)
		if err != nil && (file == list || !errors.Is(err, os.ErrNotExist)) {
			return kubeEntry{}, err
		}
	}

	name = cmp.Or(name, k.Current)
	e := first(k.Contexts, name)
	e.Cluster = first(k.Clusters, e.Context.Cluster).Cluster
	e.User = first(k.Users, e.Context.User).User
	if e.Cluster.Server == "" {
		return e, fmt.Errorf("%s has no server for the context %q", list, name)
	}

	if !strings.Contains(e.Cluster.Server, "://") {
		e.Cluster.Server = "https://" + e.Cluster.Server
	}

	return e, nil
}

// add appends the entries of file, and resolves their paths relative to the file's directory.
func (k *kubeconfig) add(file string) error {
	text, err := secret.ReadWithin(file, 64<<20, time.Minute) // it may embed thousands of clusters' certificates
	if err != nil {
		return err
	}

	var more kubeconfig
	if err := yaml.Unmarshal(text, &more); err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}

	k.Current = cmp.Or(k.Current, more.Current)
	k.Contexts = append(k.Contexts, more.Contexts...)
	for _, e := range more.Clusters {
		resolvePaths(file, &e.Cluster.CAFile)
		k.Clusters = append(k.Clusters, e)
	}
	for _, e := range more.Users {
		resolvePaths(file, &e.User.TokenFile, &e.User.CertFile, &e.User.KeyFile)
		if strings.Contains(e.User.Exec.Command, "/") { // a bare name is looked up in PATH
			resolvePaths(file, &e.User.Exec.Command)
		}
		k.Users = append(k.Users, e)
	}

	return nil
}

func resolvePaths(file string, paths ...*string) {
	for _, p := range paths {
		if *p != "" && !filepath.IsAbs(*p) {
			*p = filepath.Dir(file) + "/" + *p // Join could reduce ./plugin to a PATH lookup
		}
	}
}

func first(all []kubeEntry, name string) kubeEntry {
	for _, e := range all {
		if e.Name == name {
			return e
		}
	}

	return kubeEntry{}
}

// pemOf decodes the inline base64 data or, if there is none, reads file.
func pemOf(data, file string) ([]byte, error) {
	if data != "" || file == "" {
		return base64.StdEncoding.DecodeString(data)
	}

	return secret.ReadFile(file)
}

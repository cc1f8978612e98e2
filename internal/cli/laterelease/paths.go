package laterelease

import (
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/internal/config"
)

// The repeater leaves the caller's directory, so that it does not block an unmount. The files from
// which it reads passwords and certificates therefore need absolute paths.

// fileParameters and fileVariables list the URL parameters and the environment variables whose
// values are paths that a store reads.
var (
	fileParameters = strings.Fields(`ca cert key credentials sentinel_password_file passfile servicefile
		sslrootcert sslcert sslkey sslca ssl-ca ssl-cert ssl-key ssl_ca ssl_cert ssl_key ssl_ca_certs ssl_certfile ssl_keyfile`)

	fileVariables = strings.Fields(`SSL_CERT_FILE SSL_CERT_DIR PGPASSFILE PGSERVICEFILE PGSSLROOTCERT PGSSLCERT PGSSLKEY KUBECONFIG
		AWS_CONFIG_FILE AWS_SHARED_CREDENTIALS_FILE AWS_CA_BUNDLE AWS_WEB_IDENTITY_TOKEN_FILE AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE
		GOOGLE_APPLICATION_CREDENTIALS CLOUDSDK_CONFIG AZURE_CLIENT_CERTIFICATE_PATH AZURE_FEDERATED_TOKEN_FILE`)
)

// absolute returns s with absolute paths in the stores that grant leases.
func (s stores) absolute() stores {
	s.Backends = slices.Clone(s.Backends)
	for i, st := range s.Backends {
		s.Backends[i] = absoluteStore(st)
	}
	if s.Fallback != nil {
		s.Fallback = new(absoluteStore(*s.Fallback))
	}
	return s
}

func absoluteStore(st config.Store) config.Store {
	st.PasswordFile, st.File = absolute(st.PasswordFile), absolute(st.File)

	address, query, hasQuery := strings.Cut(st.URL, "?")
	if !hasQuery {
		return st
	}

	parameters := strings.Split(query, "&")
	for i, parameter := range parameters {
		name, value, _ := strings.Cut(parameter, "=")
		if path, err := url.QueryUnescape(value); err == nil && slices.Contains(fileParameters, name) {
			parameters[i] = name + "=" + url.QueryEscape(absolute(path))
		}
	}

	st.URL = address + "?" + strings.Join(parameters, "&")
	return st
}

func absoluteVariables(env []string) []string {
	env = slices.Clone(env)
	for i, variable := range env {
		if name, value, _ := strings.Cut(variable, "="); slices.Contains(fileVariables, name) {
			paths := filepath.SplitList(value)
			for j, path := range paths {
				paths[j] = absolute(path)
			}
			env[i] = name + "=" + strings.Join(paths, string(filepath.ListSeparator))
		}
	}
	return env
}

// absolute returns the absolute path of a file. It keeps a value that names no file, such as
// sslrootcert=system.
func absolute(path string) string {
	if _, err := os.Stat(path); err != nil {
		return path
	}
	whole, err := filepath.Abs(path)
	if err != nil {
		return path
	}
	return whole
}

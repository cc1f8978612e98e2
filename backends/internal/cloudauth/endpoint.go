package cloudauth

import (
	"net/url"
	"slices"
	"strings"
)

// Host returns an endpoint's host and port, which contain no secrets, or "" if the endpoint is not
// an HTTP or HTTPS URL.
func Host(endpoint string) string {
	u, err := url.Parse(endpoint)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" {
		return ""
	}

	return u.Host
}

// IsVendor reports whether an endpoint belongs to AWS, Google or Azure, rather than to an emulator
// or a compatible server.
func IsVendor(endpoint string) bool {
	host := strings.TrimSuffix(Host(endpoint), ":443")
	within := func(domain string) bool { return strings.HasSuffix(host, "."+domain) }

	if slices.ContainsFunc(partitions, func(p Partition) bool { return within(p.Domain) || within(p.DualStack) }) {
		// Customers' instances and load balancers also have names in these domains.
		return !strings.Contains(host, ".elb.") && !strings.Contains(host, ".compute")
	}

	others := []string{"googleapis.com", "core.windows.net", "storage.azure.net", "core.chinacloudapi.cn",
		"core.usgovcloudapi.net"}
	return slices.ContainsFunc(others, within)
}

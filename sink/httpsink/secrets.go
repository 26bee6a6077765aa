package httpsink

import (
	"net/http"
	"net/url"
	"slices"
	"strings"
)

// These are the minimum lengths at which a path segment, or a value in a query or a header, is treated as a secret.
// Shorter ones are usually ordinary words.
const (
	minSecretSegment = 8
	minSecretValue   = 4
)

// secretsOf lists what a response could echo and an error must not show: the path and query of the address, and the
// values of the configured headers.
func (c *Config) secretsOf(header http.Header) []string {
	var all []string
	add := func(shortest int, parts ...string) {
		all = append(all, slices.DeleteFunc(parts, func(s string) bool { return len(s) < shortest })...)
	}
	if u, err := url.Parse(c.URL); err == nil {
		add(len("/x"), u.Path, u.EscapedPath())
		add(minSecretSegment, strings.Split(u.Path, "/")...)
		add(minSecretValue, u.RawQuery)
		for _, values := range u.Query() { // order: secret.Remove sorts them
			add(minSecretValue, values...)
		}
	}
	for name := range header { // order: secret.Remove sorts them
		if !slices.Contains([]string{"Content-Type", "User-Agent", "Accept", KeyHeader, TxidHeader}, name) {
			value := header.Get(name)
			_, credentials, _ := strings.Cut(value, " ")
			add(minSecretValue, value, credentials)
		}
	}
	return all
}

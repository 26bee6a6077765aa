package testenv

import "testing"

// OwnRegistry starts an Apicurio schema registry for this test alone, and returns the URL of its Confluent-compatible
// API. It starts without schemas, and checks no compatibility until a subject is configured to.
func OwnRegistry(tb testing.TB) string {
	tb.Helper()
	_, url := ownServer(tb, "apicurio.sh", "tridentd-apicurio-", nil)
	return url
}

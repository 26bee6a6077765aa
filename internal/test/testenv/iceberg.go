package testenv

import (
	"os"
	"testing"
)

// IcebergVar holds the URL of a REST catalog that all tests of the run share.
const IcebergVar = "TRIDENTD_TEST_ICEBERG"

// Iceberg returns the URL of Iceberg's Java REST catalog, which stores its tables in a directory. If the tests of this run
// share none, it starts one for this test. Name each table with a result of Unique.
func Iceberg(tb testing.TB) string {
	tb.Helper()
	if url := os.Getenv(IcebergVar); url != "" {
		return url
	}
	_, url := ownServer(tb, "iceberg.sh", "tridentd-iceberg-", nil)
	return url
}

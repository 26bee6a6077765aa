package testenv

import (
	"fmt"
	"net/url"
	"testing"
)

// PgBouncer starts a PgBouncer in transaction mode for this test alone. It takes the URL of a PostgreSQL database, and
// returns the URL that reaches that database through the pooler.
func PgBouncer(tb testing.TB, at string, opts ...Option) string {
	tb.Helper()
	u, err := url.Parse(at)
	if err != nil {
		tb.Fatalf("testenv: %q isn't a URL", at)
	}
	password, _ := u.User.Password()
	server := fmt.Sprintf("host=%s port=%s user=%s password=%s", u.Hostname(), u.Port(), u.User.Username(), password)
	_, u.Host = ownServer(tb, "pgbouncer.sh", "tridentd-pgbouncer-", append([]Option{Set("server", server)}, opts...))
	u.RawQuery = "sslmode=disable"
	return u.String()
}

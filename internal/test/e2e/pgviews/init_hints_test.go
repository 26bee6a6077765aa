//go:build realsql

package pgviews_test

import (
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
)

func TestPostgresInitBringsHints(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, `
CREATE TABLE people (id int PRIMARY KEY, "group" int, email text UNIQUE, "Nick.name" text, seen timestamp, _offset int UNIQUE);
CREATE UNIQUE INDEX ON people ("Nick.name", "group") INCLUDE (seen);
CREATE UNIQUE INDEX ON people (seen) WHERE id < 0;
CREATE UNIQUE INDEX ON people ("group", lower(email));
INSERT INTO people SELECT i, i % 2, i, i / 2, now() FROM generate_series(1, 1234) i;
ANALYZE people`)
	text, _ := r.Initialize()
	r.Tells(text, "UNIQUE (email)", `UNIQUE ("Nick.name", "group")`,
		`estimated_rows = 1200, estimated_distinct."group" = 2, estimated_distinct."Nick.name" = 620);`)
	r.Lacks(text, "UNIQUE (id)", "UNIQUE (seen)", `UNIQUE ("group"`, "UNIQUE (_offset)")

	r.AddView("namesakes", `SELECT a.id, c.id AS other FROM people a JOIN people b USING ("group")
		JOIN people c ON c.email = a.email AND c."Nick.name" = b."Nick.name"`)
	r.CatchesUp()
	r.SQL("ALTER TABLE people DROP CONSTRAINT people_email_key", "UPDATE people SET email = '1' WHERE id = 2")
	r.CatchesUp() // although a hint is wrong now
}

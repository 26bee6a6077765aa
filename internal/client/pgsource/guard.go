package pgsource

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/client/sqldb"
)

// The guard is an event trigger that gives REPLICA IDENTITY FULL to a published table that has lost its identity. An
// administrator installs it from docs/guide/postgres.md, which has the only copy of its SQL.

const remedyGuard = "have an administrator install the guard from docs/guide/postgres.md#protect-your-migrations"

// guardWarning says why the guard does not cover a publication, or returns nil. The name is empty for one of our own.
func guardWarning(ctx context.Context, c *conn, publication string) (*warning, error) {
	row, err := c.row(ctx, "look for the guard", `SELECT evtenabled IN ('O', 'A'), (
	  SELECT pubname ~ '_[0-9a-f]{12}$' OR obj_description(oid, 'pg_publication') = 'tridentd'
	  FROM pg_publication WHERE pubname = `+sqldb.Literal(publication)+`)
	FROM pg_event_trigger WHERE evtname = 'tridentd_guard'`)
	var cause, remedy string
	switch {
	case err != nil:
		return nil, err
	case row == nil:
		cause = "is not installed"
		remedy = remedyGuard
	case row[0] != "t":
		cause = "is disabled"
		remedy = "have an administrator run: ALTER EVENT TRIGGER tridentd_guard ENABLE ALWAYS"
	case publication != "" && row[1] != "t":
		cause = "does not cover the publication " + publication
		remedy = "have an administrator run: COMMENT ON PUBLICATION " + sqldb.QuoteColumn(publication) + " IS 'tridentd'"
	default:
		return nil, nil
	}
	return &warning{
		text: "the guard " + cause + ", so a migration that drops the key of a published table makes " +
			"UPDATE and DELETE on that table fail",
		remedy: phrase.Plain(remedy),
	}, nil
}

// checkGuard sets x.guarded.
func (x *examination) checkGuard(ctx context.Context) error {
	w, err := guardWarning(ctx, x.control, x.db.Publication)
	if err != nil {
		return err
	}
	x.guarded = w == nil
	if x.guarded {
		x.ok(x.subject, "the guard gives REPLICA IDENTITY FULL to a published table that loses its key")
	} else {
		x.warn(doctor.CodeIdentity, w.remedy.Spell(x.speller), "%s", w.text)
	}
	return nil
}

// checkFullIdentity warns of a table that has REPLICA IDENTITY FULL although its declared key would do. It gives the
// statements for the first few partitions.
func (x *examination) checkFullIdentity(ctx context.Context, t receiver.Table, r *relation) error {
	const maxStatements = 5
	isNullable := func(column string) bool { return !r.Types[column].NotNull }
	isKey := func(key index) bool {
		return key.Immediate && sameSet(key.Columns, t.Key) && (key.Primary || !slices.ContainsFunc(t.Key, isNullable))
	}
	var names, statements []string
	for _, leaf := range r.leaves() {
		_, full := identityOf(leaf)
		at := slices.IndexFunc(leaf.Unique, isKey)
		if !full || at < 0 || len(statements) == maxStatements {
			continue
		}
		identity, err := identityClause(ctx, x.control, leaf.Unique[at])
		if err != nil {
			return err
		}
		names = append(names, leaf.Name)
		statements = append(statements, "ALTER TABLE "+leaf.Name+" REPLICA IDENTITY "+identity)
	}
	if statements != nil {
		x.warn(doctor.CodeIdentity, "unless something else needs whole old rows, run: "+Script(statements),
			"REPLICA IDENTITY FULL is no longer needed for %s, whose key is (%s), and makes the server write more log",
			strings.Join(names, ", "), strings.Join(t.Key, ", "))
	}
	return nil
}

// identityClause returns what must follow REPLICA IDENTITY to make a unique index the identity of its table.
func identityClause(ctx context.Context, c *conn, key index) (string, error) {
	if key.Primary {
		return "DEFAULT", nil
	}
	row, err := c.values(ctx, "read the name of an index", fmt.Sprintf(`SELECT quote_ident(relname) FROM pg_class
	WHERE oid = coalesce((SELECT conindid FROM pg_constraint WHERE oid = %[1]d), %[1]d::oid)`, key.ID), 1)
	if err != nil {
		return "", err
	}
	return "USING INDEX " + row[0], nil
}

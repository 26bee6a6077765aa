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

// This file checks whether an administrator has installed the guard of package pgguard, and whether it can work.

const remedyGuard = "have an administrator install the guard, whose SQL `tridentd guard` prints " +
	"(see docs/guide/postgres.md#protect-your-migrations)"

const remedyReinstall = "remove it with DROP SCHEMA tridentd_guard CASCADE, and " + remedyGuard

// guardWarning says why the guard does not cover some tables of a publication, or returns nil. The name is empty for one
// of our own.
func guardWarning(ctx context.Context, c *conn, publication string, tables []*relation) (*warning, error) {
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
		cause, err = guardDenial(ctx, c, tables)
		if cause == "" {
			return nil, err
		}
		remedy = remedyReinstall
	}
	return &warning{
		text: "the guard " + cause + ", so a migration that drops the key of a published table makes " +
			"UPDATE and DELETE on that table fail",
		remedy: phrase.Plain(remedy),
	}, nil
}

// guardDenial says which permission the installed guard lacks for some tables, or returns "". It runs either as the owner
// of its function, or as the role that alters a table.
func guardDenial(ctx context.Context, c *conn, tables []*relation) (string, error) {
	const firstWithParameterGrants = 15
	var leaves []uint32
	for _, r := range tables {
		if r == nil {
			continue
		}
		for _, leaf := range r.leaves() {
			leaves = append(leaves, leaf.OID)
		}
	}
	maySet := "rolsuper"
	if c.version >= firstWithParameterGrants {
		maySet = "has_parameter_privilege(rolname, 'session_replication_role', 'SET')"
	}
	row, err := c.row(ctx, "check the guard's permissions", `SELECT runner,
	  (SELECT min(c.oid::regclass::text) FROM pg_class c WHERE f.prosecdef AND c.oid = ANY (`+oidArray(leaves)+`)
	    AND NOT (pg_has_role(rolname, relowner, 'USAGE') AND has_schema_privilege(rolname, relnamespace, 'USAGE'))),
	  EXISTS (SELECT FROM pg_proc p WHERE p.pronamespace = f.pronamespace AND p.oid <> f.oid
	    AND NOT (has_schema_privilege(runner, p.pronamespace, 'USAGE') AND has_function_privilege(runner, p.oid, 'EXECUTE'))),
	  EXISTS (SELECT FROM pg_proc p WHERE p.pronamespace = f.pronamespace
	    AND 'session_replication_role=replica' = ANY (p.proconfig) AND NOT (f.prosecdef AND `+maySet+`))
	FROM pg_event_trigger JOIN pg_proc f ON f.oid = evtfoid JOIN pg_roles o ON o.oid = f.proowner,
	  LATERAL (SELECT CASE WHEN f.prosecdef THEN rolname ELSE 'public' END) r (runner)
	WHERE evtname = 'tridentd_guard'`)
	switch {
	case row == nil:
		return "", err
	case row[1] != "":
		return fmt.Sprintf("runs as the role %s, which cannot alter the table %s", row[0], row[1]), nil
	case row[2] == "t":
		return fmt.Sprintf("has functions that the role %s cannot call", row[0]), nil
	case row[3] == "t":
		return fmt.Sprintf("sets session_replication_role, for which the role %s has no permission", row[0]), nil
	}
	return "", nil
}

// checkGuard sets x.guarded.
func (x *examination) checkGuard(ctx context.Context, cat *catalog) error {
	w, err := guardWarning(ctx, x.control, x.db.Publication, cat.Tables)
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

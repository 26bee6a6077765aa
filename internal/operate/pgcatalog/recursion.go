package pgcatalog

import "github.com/tridentd/tridentd/internal/lang/sql/parse"

// WithoutRecursion returns a text to run in place of asyncpg's query for the parts of types, or "" for any other
// statement. That query is recursive, which the engine does not support. The types of this catalog nest at most three
// deep, in an array of multiranges of a subtype, so joins can find the same rows.
func WithoutRecursion(f *parse.File) string {
	if len(f.Statements) != 1 {
		return ""
	}
	with := f.Statements[0].Stmt.GetSelectStmt().GetWithClause()
	if !with.GetRecursive() || with.Ctes[0].GetCommonTableExpr().GetCtename() != "typeinfo_tree" {
		return ""
	}
	return typeParts
}

const typeParts = `
WITH info AS (
    SELECT t.oid, n.nspname AS ns, t.typname AS name, t.typtype AS kind, t.typelem AS elemtype,
           CASE WHEN t.typelem <> 0 THEN t.typdelim END AS elemdelim, r.rngsubtype AS range_subtype,
           coalesce(r.rngsubtype, t.typelem) AS part
    FROM pg_catalog.pg_type t
    JOIN pg_catalog.pg_namespace n ON n.oid = t.typnamespace
    LEFT JOIN (SELECT rngtypid AS id, rngsubtype FROM pg_catalog.pg_range
               UNION ALL SELECT rngmultitypid, rngsubtype FROM pg_catalog.pg_range) r ON r.id = t.oid
), tree AS (
    SELECT a.*, 0 AS depth FROM info a WHERE a.oid = ANY($1::oid[])
    UNION ALL SELECT b.*, 1 FROM info a JOIN info b ON b.oid = a.part WHERE a.oid = ANY($1::oid[])
    UNION ALL SELECT c.*, 2 FROM info a JOIN info b ON b.oid = a.part JOIN info c ON c.oid = b.part WHERE a.oid = ANY($1::oid[])
)
SELECT oid, ns, name, kind, NULL::oid AS basetype, elemtype, elemdelim, range_subtype, NULL::oid[] AS attrtypoids,
       NULL::text[] AS attrnames, depth, NULL::text AS basetype_name, elemtype::regtype::text AS elemtype_name,
       range_subtype::regtype::text AS range_subtype_name
FROM tree ORDER BY depth DESC`

package pgsource

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/client/sqldb"
)

// A pipeline orders texts by code point. This file finds the queries whose rows can differ from the database's for that.

// collation is one that a table's texts can be compared under.
type collation struct {
	Table         int    `json:"table"`  // an index in the tables; -1 for the database's default
	Column        string `json:"column"` // empty for the database's default
	Name          string `json:"name"`   // as SQL
	Label         string `json:"label"`  // for people
	Deterministic bool   `json:"deterministic"`
}

// defaultCollation is the name of the database's collation in SQL.
const defaultCollation = `"default"`

// collationsQuery lists the database's collation, and then those of the declared columns that have another.
const collationsQuery = `SELECT json_agg(c ORDER BY c.table, c.column) FROM (
  SELECT -1 AS table, '' AS column, '"default"' AS name, true AS deterministic,
    coalesce(to_jsonb(d) ->> 'datlocale', to_jsonb(d) ->> 'daticulocale', datcollate::text) AS label
  FROM pg_database d WHERE datname = current_database()
  UNION ALL
  SELECT t.n, a.attname::text, l.oid::regcollation::text, l.collisdeterministic, l.collname::text
  FROM (VALUES %s) t (n, oid, columns)
  JOIN pg_attribute a ON a.attrelid = t.oid AND a.attname = ANY (t.columns)
  JOIN pg_collation l ON l.oid = a.attcollation AND l.collname <> 'default') c`

// isByCodePoint tries a collation, because its name says little: with musl, every one is by code point.
func isByCodePoint(ctx context.Context, c *conn, name string) (bool, error) {
	const sorted = "ARRAY(SELECT s FROM unnest(ARRAY[' z', '10', '9', 'B', 'Z', '_c', 'a', 'a b', 'aa', '~']) s ORDER BY s COLLATE %s)"
	row, err := c.values(ctx, "check a collation", fmt.Sprintf("SELECT "+sorted+" = "+sorted, name, `"C"`), 1)
	return err == nil && row[0] == "t", err
}

// warning is something that the user should know, and that stops nothing.
type warning struct{ text, remedy string }

// collationWarnings returns a warning for each collation that can make results differ from the database's.
func collationWarnings(ctx context.Context, c *conn, tables []receiver.Table, cat *catalog) (all []warning, _ error) {
	const op = "read the collations"
	var wanted []string
	for i, r := range cat.Tables {
		if r != nil {
			wanted = append(wanted, fmt.Sprintf("(%d, %d::oid, ARRAY[%s]::name[])", i, r.OID, join(tables[i].Columns, sqldb.Literal)))
		}
	}
	if wanted == nil {
		return nil, nil
	}
	row, err := c.values(ctx, op, fmt.Sprintf(collationsQuery, strings.Join(wanted, ", ")), 1)
	if err != nil {
		return nil, err
	}
	var collations []collation
	if err := json.Unmarshal([]byte(row[0]), &collations); err != nil {
		return nil, failure(op, err)
	}
	for _, l := range collations {
		owner, queries := l.affects(tables)
		if !l.Deterministic {
			all = append(all, warning{
				text:   fmt.Sprintf("%s has the collation %s, under which different texts can be equal, and in the pipeline they are not", owner, l.Label),
				remedy: "compare and group by a normalized form, such as lower(" + l.Column + ")",
			})
		}
		if len(queries) == 0 {
			continue
		}
		same, err := isByCodePoint(ctx, c, l.Name)
		if err != nil {
			return all, err
		}
		if !same {
			all = append(all, warning{
				text: fmt.Sprintf("%s has the collation %s, and the pipeline orders texts by code point, so the rows of %s can differ "+
					"from the database's", owner, l.Label, strings.Join(queries, ", ")),
				remedy: `write COLLATE "C" where these queries order texts, which makes both agree`,
			})
		}
	}
	return all, nil
}

// affects describes what has the collation, and lists the queries that may order texts under it.
func (l collation) affects(tables []receiver.Table) (owner string, queries []string) {
	if l.Table >= 0 {
		return fmt.Sprintf("column %s of %s", l.Column, tables[l.Table].Name), tables[l.Table].OrderedBy
	}
	for _, t := range tables {
		queries = append(queries, t.OrderedBy...)
	}
	slices.Sort(queries)
	return "the database", slices.Compact(queries)
}

// warnOfCollations logs the new warnings. The caller holds s.mu if the session streams.
func (s *session) warnOfCollations(ctx context.Context, cat *catalog) error {
	warnings, err := collationWarnings(ctx, s.control, s.tables, cat)
	s.warnOnce(warnings)
	return err
}

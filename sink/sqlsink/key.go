package sqlsink

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/internal/client/sqldb"
)

// Keys that differ in a record can be equal in a table: by their type (citext, char(n), numeric), by a collation, or by
// SQLite's conversion of text to numbers. The sink always compares keys as the key's index does. In a mirror or a state
// such keys belong to different rows, which spellings.go keeps apart.

// keyed is a Dialect that can tell how a table compares its keys.
type keyed interface {
	// collate sets Collation and Folds in the columns of the key.
	collate(ctx context.Context, q Queryer, cfg *Config, columns []Column) error
	// firstEqual returns a query that takes a JSON array of keys. For each key, in order, the query returns the index
	// of the first key that the table treats as equal to it.
	firstEqual(cfg *Config, columns []Column) string
	// storedKeys returns a query that takes a JSON array of records. For each, in order, it returns a JSON array with the
	// key as the named table stores it. A mark precedes that: "!" if the table has no such row, "~" if a column that Folds
	// has another spelling there, and otherwise "=".
	storedKeys(cfg *Config, columns []Column, table string) string
	// texts returns a query for the strings in the JSON array that is the nth parameter.
	texts(n int) string
	// styles returns the common styles of the keys in a column.
	styles(ctx context.Context, q Queryer, c Column) ([]style, error)
}

var _, _ keyed = postgres{}, sqlite{}

// collate prefers a nondeterministic collation if several indexes cover the key, because each of them decides conflicts.
func (postgres) collate(ctx context.Context, q Queryer, cfg *Config, columns []Column) error {
	for i := range columns {
		c := &columns[i]
		if !slices.Contains(cfg.Key, c.Name) {
			continue
		}
		err := q.QueryRowContext(ctx, `SELECT
	CASE WHEN NOT (o.collisdeterministic AND own.collisdeterministic)
		THEN o.collnamespace::regnamespace || '.' || quote_ident(o.collname) ELSE '' END,
	NOT coalesce(o.collisdeterministic, true)
FROM pg_index i CROSS JOIN LATERAL unnest(i.indkey::int2[], i.indcollation::oid[]) AS k (num, coll)
JOIN pg_attribute a ON a.attrelid = i.indrelid AND a.attnum = k.num
LEFT JOIN pg_collation o ON o.oid = k.coll LEFT JOIN pg_collation own ON own.oid = a.attcollation
WHERE i.indrelid = to_regclass($1) AND a.attname = $2 AND k.coll IS NOT NULL
AND i.indisunique AND i.indisvalid AND i.indpred IS NULL AND i.indexprs IS NULL AND i.indnkeyatts = cardinality($3::text[])
AND (i.indkey::int2[])[:i.indnkeyatts - 1] <@
	ARRAY(SELECT attnum FROM pg_attribute WHERE attrelid = i.indrelid AND attname::text = ANY ($3::text[]))
ORDER BY 2 DESC, i.indexrelid LIMIT 1`, sqldb.Quote(cfg.Table), c.Name, cfg.Key).Scan(&c.Collation, &c.Folds)
		if err != nil {
			return err
		}
		c.Folds = c.Folds || c.BaseType() == "citext" || strings.HasSuffix(c.BaseType(), ".citext")
	}
	return nil
}

func (postgres) firstEqual(cfg *Config, columns []Column) string {
	return "SELECT min(" + position + ") OVER (PARTITION BY " + list(cfg.Key, sqldb.QuoteColumn) + ") - 1 FROM " +
		postgresRows(cfg, columns, postgresRecords(cfg, columns)) + " ORDER BY " + position
}

func (postgres) storedKeys(cfg *Config, columns []Column, table string) string {
	array := func(of string) string {
		return "json_build_array(" + list(cfg.Key, func(name string) string {
			c := columnNamed(columns, name)
			if cfg.parsesDocument(c) { // JSON would not tell its own null from a null element
				return of + sqldb.QuoteColumn(name) + "::text"
			}
			if typ := c.BaseType(); strings.HasPrefix(typ, "timestamp") && strings.HasSuffix(typ, "with time zone") {
				return of + sqldb.QuoteColumn(name) + " AT TIME ZONE 'UTC'" // not in the session's zone
			}
			return of + sqldb.QuoteColumn(name)
		}) + ")::text"
	}
	return "SELECT " + storedKey(cfg, columns, table, `::text COLLATE "C"`, array("t."), array("r.")) +
		" FROM " + postgresRows(cfg, columns, postgresRecords(cfg, columns)) + " ORDER BY " + position
}

func (sqlite) storedKeys(cfg *Config, columns []Column, table string) string {
	stored := list(cfg.Key, func(name string) string { return "t." + sqldb.QuoteColumn(name) })
	return "SELECT " + storedKey(cfg, columns, table, " COLLATE BINARY", "json_array("+stored+")", `r."tridentd key"`) +
		" FROM (SELECT " + sqliteFields(cfg, columns) + ", json_array(" + sqliteKey(cfg, columns) + `) || '' AS "tridentd key", key AS ` +
		position + " FROM json_each(?1)) AS r ORDER BY " + position
}

// storedKey returns the SQL expression that keyed.storedKeys selects for the record r. exact is the suffix that makes a
// text compare byte by byte. stored and own are the expressions for the key, as a JSON array, of the table's row t and
// of r.
func storedKey(cfg *Config, columns []Column, table, exact, stored, own string) string {
	alike := []string{"true"}
	for _, c := range columns {
		if c.Folds {
			name := sqldb.QuoteColumn(c.Name)
			alike = append(alike, "t."+name+exact+" = r."+name+exact)
		}
	}
	return "coalesce((SELECT CASE WHEN " + strings.Join(alike, " AND ") + " THEN '=' ELSE '~' END || " + stored +
		" FROM " + sqldb.Quote(table) + " AS t WHERE " + same(cfg, columns) + " LIMIT 1), '!' || " + own + ")"
}

func (postgres) texts(n int) string {
	return fmt.Sprintf("SELECT json_array_elements_text($%d::json)", n)
}

func (sqlite) texts(n int) string { return fmt.Sprintf("SELECT value FROM json_each(?%d)", n) }

// collate takes the collations from the key's unique index. An INTEGER PRIMARY KEY has no index, but holds no text
// either.
func (sqlite) collate(ctx context.Context, q Queryer, cfg *Config, columns []Column) error {
	indexes, err := sqldb.Texts(q.QueryContext(ctx,
		`SELECT name FROM pragma_index_list(?1) WHERE "unique" = 1 AND partial = 0 ORDER BY seq`, cfg.bareTable()))
	if err != nil {
		return err
	}
	for _, index := range indexes { // in the order in which ON CONFLICT tries them
		collations, err := sqldb.Pairs(q.QueryContext(ctx, "SELECT coalesce(name, ''), coll FROM pragma_index_xinfo(?1) WHERE key", index))
		if err != nil {
			return err
		}
		if len(collations) != len(cfg.Key) || slices.ContainsFunc(cfg.Key, func(name string) bool { return collations[name] == "" }) {
			continue
		}
		for i, c := range columns {
			if name := collations[c.Name]; name != "" {
				columns[i].Collation, columns[i].Folds = sqldb.QuoteColumn(name), !strings.EqualFold(name, "binary")
			}
		}
		break
	}
	return nil
}

func (sqlite) firstEqual(cfg *Config, columns []Column) string {
	return "SELECT min(key) OVER (PARTITION BY " + sqliteKey(cfg, columns) + ") FROM json_each(?1) ORDER BY key"
}

func columnNamed(columns []Column, name string) Column {
	return columns[slices.IndexFunc(columns, func(c Column) bool { return c.Name == name })]
}

// collated applies a key column's collation to an expression.
func collated(expression string, c Column) string {
	if c.Collation == "" {
		return expression
	}
	return expression + " COLLATE " + c.Collation
}

// same returns the SQL condition that the rows t and r have the same key.
func same(cfg *Config, columns []Column) string {
	conditions := make([]string, len(cfg.Key))
	for i, name := range cfg.Key {
		conditions[i] = collated("t."+sqldb.QuoteColumn(name), columnNamed(columns, name)) + " = r." + sqldb.QuoteColumn(name)
	}
	return strings.Join(conditions, " AND ")
}

// updated lists the columns that an upsert sets. They include the columns of the key that can hold equal values in
// different forms, so that a row always has the form of its last record.
func updated(cfg *Config, columns []Column) (names []string) {
	for _, c := range columns {
		forms := c.Folds || !cfg.holdsState() && slices.Contains([]string{"numeric", "bpchar", "interval", "jsonb"}, c.BaseType())
		if forms || !slices.Contains(cfg.Key, c.Name) {
			names = append(names, c.Name)
		}
	}
	return names
}

// conflict returns the ON CONFLICT clause that makes an INSERT replace the row with the same key.
func conflict(cfg *Config, columns []Column) string {
	set := append(updated(cfg, columns), cfg.resets...)
	end := " ON CONFLICT (" + list(cfg.Key, sqldb.QuoteColumn) + ") DO "
	if len(set) == 0 {
		return end + "NOTHING"
	}
	return end + "UPDATE SET " + list(set, func(n string) string { return sqldb.QuoteColumn(n) + " = excluded." + sqldb.QuoteColumn(n) })
}

// checkStateKey fails if a state's table would merge rows that the state keeps apart.
func (c *Config) checkStateKey(columns []Column) error {
	for _, column := range columns {
		if column.Folds && c.holdsState() {
			return configError("give the column and its index the default collation, or drop the table so that the run creates it",
				"column %s of table %s is in the key, and its collation %s takes different texts for equal",
				column.Name, c.Table, column.Collation)
		}
	}
	return nil
}

// unifyKeys gives rows the same key if the table treats their keys as equal. It must be called after parse.
func (s *search) unifyKeys(ctx context.Context, rows []*row) error {
	d, ok := s.dialect.(keyed)
	if !ok || len(s.cfg.Key) == 0 {
		return nil
	}
	rows = slices.DeleteFunc(slices.Clone(rows), func(r *row) bool { return r.out })
	var keys chunk
	for _, r := range rows {
		keys.add([]byte(r.key), false)
	}
	ctx, cancel := s.limit(ctx)
	defer cancel()
	firsts, err := sqldb.Texts(s.tx.QueryContext(ctx, d.firstEqual(&s.cfg, s.shape.columns), keys.text()))
	if err != nil {
		return err
	}
	for i, text := range firsts {
		first, err := strconv.Atoi(text)
		if err != nil {
			return err
		}
		rows[i].key = rows[first].key
	}
	return nil
}

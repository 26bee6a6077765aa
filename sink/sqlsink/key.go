package sqlsink

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/internal/client/sqldb"
)

// Keys that differ in a record can be equal in a table: by their type (citext, char(n), numeric), by a collation, or by
// SQLite's conversion of text to numbers. The sink always compares keys as the key's index does. Where a mirror's table
// stores the spelling of a key, a record also never deletes or replaces a row of another spelling, because that is
// another row of the stream.

// keyed is a Dialect that can tell how a table compares its keys.
type keyed interface {
	// collate sets Collation and Folds in the columns of the key.
	collate(ctx context.Context, q Queryer, cfg *Config, columns []Column) error
	// firstEqual returns a query that takes a JSON array of keys. For each, in order, it returns the index of the first
	// one that the table takes for the same key.
	firstEqual(cfg *Config, columns []Column) string
	// respelled returns a query that takes a JSON array of a mirror's records. It returns, in order, the indexes of those
	// whose key the table holds in another spelling.
	respelled(cfg *Config, columns []Column) string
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

// The suffixes that make a text compare byte by byte.
const (
	postgresExact = `::text COLLATE "C"`
	sqliteExact   = " COLLATE BINARY"
)

func (postgres) respelled(cfg *Config, columns []Column) string {
	return "SELECT r." + position + " - 1 FROM " + postgresRows(cfg, columns, postgresRecords(cfg, columns)) +
		" WHERE EXISTS (" + otherSpelling(cfg, columns, postgresExact) + ") ORDER BY 1"
}

func (sqlite) respelled(cfg *Config, columns []Column) string {
	return "SELECT r." + position + " FROM (SELECT " + sqliteFields(cfg, columns) + ", key AS " + position + " FROM json_each(?1)) AS r" +
		" WHERE EXISTS (" + otherSpelling(cfg, columns, sqliteExact) + ") ORDER BY 1"
}

// otherSpelling selects the stored row that has the key of the record r in another spelling.
func otherSpelling(cfg *Config, columns []Column, exact string) string {
	return "SELECT 1 FROM " + sqldb.Quote(cfg.Table) + " AS t WHERE " + same(cfg, columns) + " AND NOT (" + sameSpelling(cfg, columns, exact) + ")"
}

// collate finds no index for an INTEGER PRIMARY KEY, which holds no text.
func (sqlite) collate(ctx context.Context, q Queryer, cfg *Config, columns []Column) error {
	indexes, err := sqldb.Texts(q.QueryContext(ctx,
		`SELECT name FROM pragma_index_list(?1) WHERE "unique" = 1 AND partial = 0 ORDER BY seq`, cfg.Table))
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

// same compares the keys of the tables t and r.
func same(cfg *Config, columns []Column) string {
	conditions := make([]string, len(cfg.Key))
	for i, name := range cfg.Key {
		conditions[i] = collated("t."+sqldb.QuoteColumn(name), columnNamed(columns, name)) + " = r." + sqldb.QuoteColumn(name)
	}
	return strings.Join(conditions, " AND ")
}

// sameSpelling returns the further condition for a deletion under Config.Upsert, or "" if there is none. exact is the
// suffix that makes a text compare byte by byte.
func sameSpelling(cfg *Config, columns []Column, exact string) string {
	var conditions []string
	for _, c := range columns {
		if name := sqldb.QuoteColumn(c.Name); c.Folds && cfg.Upsert {
			conditions = append(conditions, "t."+name+exact+" = r."+name+exact)
		}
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

// conflict is the end of an INSERT that replaces the row with the same key.
func conflict(cfg *Config, columns []Column) string {
	set := updated(cfg, columns)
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

// unifyKeys gives rows the same key if the table takes their keys for equal. The rows have been parsed.
func (s *search) unifyKeys(ctx context.Context, rows []*row) error {
	d, ok := s.dialect.(keyed)
	if !ok || len(s.cfg.Key) == 0 {
		return nil
	}
	// A mirror's deletion must not be replaced by that of another spelling, which would leave the row alone.
	spelled := s.keepsSpellings()
	rows = slices.DeleteFunc(slices.Clone(rows), func(r *row) bool { return r.out || spelled && r.deletes })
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

// keepsSpellings reports whether the table is a mirror that stores different spellings of equal keys.
func (s *Sink) keepsSpellings() bool { return sameSpelling(&s.cfg, s.shape.columns, "") != "" }

// refuseRespelled refuses the rows that would replace a row of another spelling which the batch does not delete, whether
// that is stored or earlier in the batch. The keys have been unified. It writes the deletions, which the caller undoes.
func (s *search) refuseRespelled(ctx context.Context, all []*row) error {
	d, ok := s.dialect.(keyed)
	if !ok {
		return nil
	}
	deletions := slices.DeleteFunc(slices.Clone(all), func(r *row) bool { return r.out || !r.deletes })
	if err := s.sift(ctx, deletions, true, func(*row) error { return nil }); err != nil {
		return err
	}
	rows := slices.DeleteFunc(slices.Clone(all), func(r *row) bool { return r.out || r.deletes })
	respelled, err := s.selectRows(ctx, d.respelled(&s.cfg, s.shape.columns), rows)
	if err != nil {
		return err
	}
	cause := "key " + strings.Join(s.cfg.Key, ", ") + ": the row would replace another one whose key is spelled differently, " +
		"which table " + s.cfg.Table + " takes for equal"
	for _, r := range respelled {
		s.refuse(r, cause)
	}
	taken := map[string]bool{}
	for _, r := range without(rows, respelled) {
		if taken[r.key] {
			s.refuse(r, cause)
		}
		taken[r.key] = true
	}
	return nil
}

package sqlsink

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/client/sqldb"
	"github.com/tridentd/tridentd/internal/format/jsonscan"
)

// The fast path sends PostgreSQL one array per column, which it parses several times faster than JSON objects. Unlike
// COPY into a staging table, this needs no temporary table and no state in the session.

var _ columnar = postgres{}

// arrayTypes matches the types that read an array element exactly as they read a JSON field. A length limit is not
// among them, because a cast to varchar(n) truncates.
var arrayTypes = regexp.MustCompile(`^(text|character varying|bytea|boolean|smallint|integer|bigint|real|` +
	`double precision|numeric(\(\d+,\d+\))?|date|timestamp(\(\d\))? with(out)? time zone|uuid|jsonb)$`)

func (postgres) arrayStatements(cfg *Config, t *shape) Statements {
	var arrays []string
	for i, c := range t.columns {
		typ := c.BaseType()
		switch {
		case !arrayTypes.MatchString(typ):
			return Statements{}
		case typ == "bytea":
			typ = "text" // base64
		}
		arrays = append(arrays, fmt.Sprintf("unnest($%d::%s[])", i+1, typ))
	}
	if len(cfg.Key) > 0 {
		arrays = append(arrays, fmt.Sprintf("unnest($%d::boolean[])", len(arrays)+1))
	}
	return postgresStatements(cfg, t.columns, strings.Join(arrays, ", "), "true", t.layout.anyOrder)
}

// postgresRows returns a subquery r with the records that the functions in source produce: the columns, Deleted if the
// sink has a key, and the position.
func postgresRows(cfg *Config, columns []Column, source string) string {
	values := make([]string, len(columns))
	for i, c := range columns {
		_, value := postgresField(cfg, c)
		values[i] = collated(value, c) + " AS " + sqldb.QuoteColumn(c.Name)
	}
	extra := position
	if len(cfg.Key) > 0 {
		extra = sqldb.QuoteColumn(Deleted) + ", " + position
	}
	return "(SELECT " + strings.Join(values, ", ") + ", " + extra + " FROM ROWS FROM (" + source + ") WITH ORDINALITY AS r (" +
		list(cfg.Columns, sqldb.QuoteColumn) + ", " + extra + ")) AS r"
}

// postgresStatements returns the statements that write a chunk of records. source is the SQL that produces the records,
// and condition selects among them. No statement may change a row twice, so only the last record of each key is used.
// Keys are compared as the table's index compares them. With anyOrder the rows are written in key order, which makes
// the index lookups local.
func postgresStatements(cfg *Config, columns []Column, source, condition string, anyOrder bool) Statements {
	table := sqldb.Quote(cfg.Table)
	names := list(cfg.Columns, sqldb.QuoteColumn)
	rows := postgresRows(cfg, columns, source)
	insert, order := "INSERT INTO "+table+" ("+names+") SELECT "+names+" FROM ", " ORDER BY "+position
	if len(cfg.Key) == 0 {
		return Statements{Write: insert + rows + " WHERE " + condition + order}
	}
	if anyOrder {
		order = ""
	}
	gone, last := sqldb.QuoteColumn(Deleted), postgresLastRows(cfg, rows)
	return Statements{
		Remove: "DELETE FROM " + table + " t USING " + last + " WHERE r." + gone + " AND " + condition + " AND " + same(cfg, columns),
		Write:  insert + last + " WHERE r." + gone + " IS NOT TRUE AND " + condition + order + conflict(cfg, columns),
	}
}

// postgresLastRows returns a subquery r with the last record of each key in a result of postgresRows.
func postgresLastRows(cfg *Config, rows string) string {
	key := list(cfg.Key, sqldb.QuoteColumn)
	return "(SELECT DISTINCT ON (" + key + ") * FROM " + rows + " ORDER BY " + key + ", " + position + " DESC) AS r"
}

// arrays is a chunk of records as PostgreSQL array literals: one for each column and, if the sink has a key, one for
// Deleted.
type arrays struct {
	*Sink
	literals [][]byte // each element is followed by a comma
	parsed   []bool   // for each column: Config.parsesDocument
	text     []byte   // scratch space
	bytes    int
	deletes  bool
}

func newArrays(s *Sink) *arrays {
	a := &arrays{Sink: s, literals: make([][]byte, len(s.cfg.Columns)+min(len(s.cfg.Key), 1))}
	for _, c := range s.shape.columns {
		a.parsed = append(a.parsed, s.cfg.parsesDocument(c))
	}
	return a
}

func (a *arrays) hasRoom(object []byte) bool {
	return a.bytes == 0 || a.bytes+len(object) <= chunkBytes
}

func (a *arrays) pack(_ []byte, deletes bool) error {
	a.bytes, a.deletes = 0, a.deletes || deletes
	for i, c := range a.shape.columns {
		asJSON := c.BaseType() == "jsonb" && !a.parsed[i]
		literal, ok := a.appendElement(a.literals[i], a.found[i], asJSON)
		if !ok {
			return errSearch
		}
		a.literals[i] = append(literal, ',')
		a.bytes += len(a.literals[i])
	}
	last := len(a.literals) - 1
	if deletes {
		a.literals[last] = append(a.literals[last], "t,"...)
	} else if len(a.cfg.Key) > 0 {
		a.literals[last] = append(a.literals[last], "f,"...)
	}
	return nil
}

// appendElement appends a field as an array element. It reports false for a value that PostgreSQL refuses in JSON.
func (a *arrays) appendElement(dst []byte, f jsonscan.Field, asJSON bool) (_ []byte, ok bool) {
	switch f.Kind {
	case jsonscan.Missing, jsonscan.Null:
		return append(dst, "NULL"...), true
	case jsonscan.True, jsonscan.False, jsonscan.Number, jsonscan.Float:
		return append(dst, f.Raw...), true
	}
	text := f.Raw
	if bytes.IndexByte(text, '\\') >= 0 {
		var err error
		if a.text, err = jsonscan.Unescape(a.text[:0], text); err != nil || slices.Contains(a.text, 0) {
			return dst, false
		}
		if f.Kind == jsonscan.String {
			text = a.text
		}
	}
	if asJSON {
		a.text = appendField(a.text[:0], f)
		text = a.text
	}
	dst = append(dst, '"')
	for _, c := range text {
		if c == '"' || c == '\\' {
			dst = append(dst, '\\')
		}
		dst = append(dst, c)
	}
	return append(dst, '"'), true
}

func (a *arrays) take() (_ Statements, args []any, deletes bool) {
	for i, literal := range a.literals {
		args = append(args, "{"+string(literal[:len(literal)-1])+"}")
		a.literals[i] = literal[:0]
	}
	deletes = a.deletes
	a.bytes = 0
	a.deletes = false
	return a.shape.arrays, args, deletes
}

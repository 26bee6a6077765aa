//go:build realsql

package values

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/tridentd/tridentd/internal/test/testenv"
)

// kind is a SQL type with some awkward values. The table has a column of the type, and one of arrays of it.
type kind struct {
	name, sql string
	values    []string // in PostgreSQL's syntax for input
}

var kinds = []kind{
	{"flag", "boolean", []string{"true", "false"}},
	{"small", "smallint", []string{"-32768", "32767", "0"}},
	{"medium", "integer", []string{"-2147483648", "2147483647"}},
	{"big", "bigint", []string{"-9223372036854775808", "9223372036854775807", "9007199254740993"}},
	{"single", "real", []string{"0.1", "3.4028235e38", "1e-45", "-0", "NaN", "Infinity", "-Infinity", "16777216"}},
	{"wide", "double precision", []string{
		"0.1", "1.7976931348623157e308", "5e-324", "-0", "NaN", "Infinity", "-Infinity", "0.30000000000000004", "1e22",
	}},
	{"exact", "numeric", []string{"12345678901234567890123456.123456789012", "-0.000000000001", "0", "1234", "1e20", "0.1"}},
	{"money", "numeric(20,2)", []string{"999999999999999999.99", "-0.01", "0", "12.50", "1234"}},
	{"words", "text", []string{
		"", "NULL", " padded ", `a "quote", a comma and a \ backslash`, "two\nlines\r\nand a\ttab", "ünï©ode 😀", `{"a": 1}`,
		`\x00ff`, `\N`, "null",
	}},
	{"short", "varchar(5)", []string{"", "äöüßé", "1", "{a,b}"}},
	{"raw", "bytea", []string{`\x00ff`, `\x`, `\xdeadbeef`, `\x5c783030`, `\xfbfffe`}},
	{"token", "uuid", []string{"a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11", "00000000-0000-0000-0000-000000000000"}},
	{"due", "date", []string{"2024-02-29", "1970-01-01", "1969-12-31", "0001-01-01", "9999-12-31", "1582-10-10"}},
	{"wall", "timestamp", []string{
		"2024-02-29 23:59:59.999999", "1970-01-01 00:00:00", "1969-12-31 23:59:59.000001", "0001-01-01 00:00:00",
		"9999-12-31 23:59:59.999999",
	}},
	{"coarse", "timestamp(3)", []string{"2024-02-29 12:00:00.123", "1969-12-31 23:59:59.999"}},
	{"instant", "timestamptz", []string{
		"2024-03-31 02:30:00.5+05:45", "1970-01-01 00:00:00Z", "1969-12-31 23:59:59.000001Z", "0001-01-01 00:00:00Z",
		"9999-12-31 23:59:59.999999Z",
	}},
	{"span", "interval", []string{"1 year 2 mons 3 days 04:05:06.000007", "0", "-1 days +02:00:00", "-00:00:00.5", "1 mon", "100:00:00"}},
	{"doc", "jsonb", []string{
		`{"a": [1, {"b": null}], "é\n": "\"x\"", "n": 12345678901234567890.123456789012345678901}`, `null`, `"null"`, `"1"`, `1.10`,
		`[[1, 2], [3, 4]]`, `[]`, `true`, `""`, `"{\"a\": 1}"`,
	}},
	{"code", "char(3)", []string{"", "a", " é", "abc"}},
	{"verbatim", "json", []string{`{"b" : 1e2,"a":[ ], "b":"\u00e9"}`, "[1,\n2]", `null`, `"null"`, `1.10`, `[[1], [2]]`, `""`}},
	{"clock", "time", []string{"00:00", "24:00", "23:59:59.999999", "04:05:06.07"}},
	{"tick", "time(3)", []string{"00:00:00.001", "23:59:59.999"}},
	{"feeling", "mood", []string{"sad", `a "b", c`, "NULL"}},
	{"cost", "price", []string{"0.01", "99.5"}},
	{"odd", "numeric", []string{"NaN", "1.5"}},
	{"last_day", "date", []string{"infinity", "-infinity", "2024-02-29"}},
	{"last_wall", "timestamp", []string{"infinity", "-infinity", "2024-02-29 12:00"}},
	{"last_instant", "timestamptz", []string{"infinity", "-infinity", "2024-02-29 12:00Z"}},
	{"address", "inet", []string{"10.0.0.1", "10.0.0.0/8", "::1"}},
	{"period", "daterange", []string{"[2024-01-01,2024-02-01)", "empty", "(,)"}},
	{"lexemes", "tsvector", []string{"a:1 b:2", ""}},
	{"bits", "bit(10)", []string{"0000000001", "1100000000", "0000000000"}},
	{"tags", "hstore", []string{`b=>1, aa=>NULL, "\"" => "\\"`, ""}},
	{"spot", "point", []string{"(1.5,-2)", "(0,1e+20)"}},
}

// declarations has the types of kinds that are not built in. Both PostgreSQL and a pipeline read it.
const declarations = `CREATE EXTENSION hstore; CREATE TYPE mood AS ENUM ('sad', 'a "b", c', 'NULL');
	CREATE DOMAIN price AS numeric(4,2) CHECK (VALUE > 0);`

// column is a column of the table awkward, other than its id.
type column struct {
	kind
	array bool
}

func columns() (all []column) {
	for _, k := range kinds {
		all = append(all, column{k, false}, column{k, true})
	}
	return all
}

func (c column) id() string {
	if c.array {
		return c.name + "_list"
	}
	return c.name
}

func (c column) sqlType() string {
	if c.array {
		return c.sql + "[]"
	}
	return c.sql
}

// rows is the number of rows that createAwkward inserts. The last one has only nulls.
const rows = 11

// literal returns the column's value in a row. The arrays have all values, none, a null, and then single values.
func (c column) literal(row int) string {
	var values []string
	for _, v := range c.values {
		values = append(values, "'"+v+"'")
	}
	array := func(elements ...string) string { return "ARRAY[" + strings.Join(elements, ", ") + "]::" + c.sqlType() }
	switch {
	case c.array && row == 0:
		return array(append(values, "NULL")...)
	case c.array && row == 1:
		return array()
	case c.array && row == 2:
		return array("NULL")
	case row >= len(values):
		return "NULL"
	case c.array:
		return array(values[row])
	}
	return values[row]
}

// each joins what f returns for each of some columns.
func each(all []column, f func(column) string) string {
	var parts []string
	for _, c := range all {
		parts = append(parts, f(c))
	}
	return strings.Join(parts, ", ")
}

// definition returns the list of columns for CREATE TABLE.
func definition(all []column) string {
	return "(id integer PRIMARY KEY, " + each(all, func(c column) string { return c.id() + " " + c.sqlType() }) + ")"
}

func createAwkward() string {
	text := declarations + "CREATE TABLE awkward " + definition(columns()) + ";"
	for row := range rows {
		text += fmt.Sprintf("INSERT INTO awkward VALUES (%d, %s);", row, each(columns(), func(c column) string { return c.literal(row) }))
	}
	return text
}

// doubleAwkward inserts each row again. Debezium reads the first rows in its snapshot, and these from the log.
func doubleAwkward() string {
	return "INSERT INTO awkward SELECT id + 100, " + each(columns(), column.id) + " FROM awkward ORDER BY id;"
}

// database is a database of one test.
type database struct {
	*pgx.Conn
	t   *testing.T
	url string
}

func newDatabase(t *testing.T, server *testenv.PostgresServer, statements string) database {
	d := database{t: t, url: server.Database(t, testenv.CollationC)}
	var err error
	d.Conn, err = pgx.Connect(t.Context(), d.url)
	check(t, err)
	t.Cleanup(func() { _ = d.Close(context.Background()) })
	d.exec(statements)
	return d
}

func (d database) exec(statements string, args ...any) {
	d.t.Helper()
	_, err := d.Exec(d.t.Context(), statements, args...)
	check(d.t, err)
}

// lines returns the results of a query with one column of text.
func (d database) lines(query string) []string {
	d.t.Helper()
	result, err := d.Query(d.t.Context(), query)
	check(d.t, err)
	all, err := pgx.CollectRows(result, pgx.RowTo[string])
	check(d.t, err)
	return all
}

// copyOut returns what COPY writes of a query.
func (d database) copyOut(query string) string {
	d.t.Helper()
	var out strings.Builder
	_, err := d.PgConn().CopyTo(d.t.Context(), &out, "COPY ("+query+") TO STDOUT (FORMAT csv, HEADER)")
	check(d.t, err)
	return out.String()
}

// sink returns the options of a sink that writes to a table.
func (d database) sink(table string) string {
	return fmt.Sprintf("connector = 'postgres', url = '%s', table = '%s'", d.url, table)
}

// losses has, by column, an expression for what a format keeps of the value v. For an array, v is an element.
type losses map[string]string

// expectEqual compares a table with awkward. It compares text, which tells -0 from 0 and a day from 24 hours. Only the
// trailing zeros of a numeric without a scale do not count.
func (d database) expectEqual(table string, all []column, lost losses) {
	d.t.Helper()
	for _, c := range all {
		text := func(of, expression string) string {
			if c.sql == "numeric" {
				expression = "trim_scale(" + expression + ")"
			}
			value := of + "." + c.id()
			if !c.array {
				return fmt.Sprintf("(SELECT quote_nullable(%s) FROM (SELECT %s) s (v))", expression, value)
			}
			return fmt.Sprintf("concat(array_dims(%s), (SELECT array_agg(%s ORDER BY n) FROM unnest(%[1]s) WITH ORDINALITY s (v, n)), "+
				"CASE WHEN %[1]s IS NULL THEN 'NULL' END)", value, expression)
		}
		got, want := text("g", "v"), text("w", cmp.Or(lost[c.id()], "v"))
		for _, difference := range d.lines(fmt.Sprintf(`SELECT format('row %%s: got %%s, want %%s', id, %s, %s)
			FROM %s g JOIN awkward w USING (id) WHERE %[1]s <> %[2]s ORDER BY id`, got, want, table)) {
			d.t.Errorf("%s %s, %s", c.id(), c.sqlType(), difference)
		}
	}
	ids := "SELECT coalesce(string_agg(id::text, ' ' ORDER BY id), '') FROM "
	if got, want := d.lines(ids + table)[0], d.lines(ids + "awkward")[0]; got != want {
		d.t.Errorf("the rows are %s, want %s", got, want)
	}
}

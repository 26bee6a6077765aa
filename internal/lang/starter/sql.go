package starter

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/client/sqldb"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
)

// maxIdentifier is the length in bytes at which SQL cuts a name.
const maxIdentifier = 63

// sqlTypes has the column type for each type of a Field.
var sqlTypes = map[string]string{
	"string": "text", "int": "bigint", "decimal": "numeric", "float": "double precision", "bool": "boolean", "bytes": "bytea",
	"timestamp": "timestamptz",
}

var lowerCaseName = regexp.MustCompile(`^[a-z_][a-z0-9_]*(\.[a-z_][a-z0-9_]*)?$`)

func option(name, value string) string {
	if !lowerCaseName.MatchString(name) || strings.HasPrefix(name, "types.") && parse.IsReserved(name[len("types."):]) {
		name = parse.Identifier(name)
	}
	return name + " = " + sqldb.Literal(value)
}

// column returns the type of the field's column, and the options that say how it is read.
func (f *Field) column(format string) (typ string, options []string) {
	prefix := "types." + f.reference()
	switch hasOptions := !strings.Contains(f.reference(), ".") && len(prefix+".layout") <= maxIdentifier; {
	case f.Type == "" && format == "csv", f.Layout != "" && !hasOptions:
		return "text", nil
	case f.Layout != "":
		return cmp.Or(f.SQLType, "timestamptz"), []string{option(prefix+".type", f.Type), option(prefix+".layout", f.Layout)}
	case f.SQLType != "":
		return f.SQLType, nil
	case strings.HasPrefix(f.Type, "timestamp_") && hasOptions:
		return "timestamptz", []string{option(prefix, f.Type)}
	case strings.HasPrefix(f.Type, "timestamp_"):
		return "bigint", nil
	}
	return cmp.Or(sqlTypes[f.Type], "jsonb"), nil
}

// timeOptions says how to read the field as a time with a setting.
func (f *Field) timeOptions(setting, value string) string {
	prefix := "types." + f.reference() + "."
	typ := "timestamptz"
	if setting == "layout" && !strings.Contains(value, "%M") {
		typ = "date"
	}
	return typ + ", and the options " + option(prefix+"type", "timestamp") + ", " + option(prefix+setting, value)
}

// declarable returns the pipeline with only the fields that can be columns.
func (p Pipeline) declarable() *Pipeline {
	p.Fields = slices.DeleteFunc(p.listed(), func(f *Field) bool {
		return len(f.reference()) > maxIdentifier || strings.ContainsFunc(f.Name, func(r rune) bool { return r < ' ' || r == '\uFFFD' }) ||
			strings.Contains(f.Name, "${") || p.isHidden(f)
	})
	if format := p.Decode.Name; format == "string" || format == "bytes" {
		p.Fields = []*Field{{Name: "value", Type: format}}
	} else if len(p.Fields) == 0 { // a table needs a column
		p.Fields = []*Field{{Name: "field", Type: "string", Note: note{sql: "replace it with the fields of the records"}}}
	}
	return &p
}

// SQL is Text for a file in SQL.
func (p *Pipeline) SQL() []byte {
	t, declared := new(text), p.declarable()
	t.line("-- Written by tridentd init. To try it:")
	for _, command := range p.Commands() {
		t.line("--   %s", command)
	}
	t.line("SET pipeline = '%s';\n", p.Name)
	t.migratesAutomatically()
	t.writesNumbers()
	t.line("-- If a query fails on a row that can change, only its view fails, until the row is corrected. Any other record")
	t.line("-- that does not fit stops the run. With 'skip', both are kept in the state _rejected instead.")
	t.line("SET on_bad_record = 'fail_view';\n")
	if p.Found != "" {
		t.line("-- Detected, so it needs no option: %s", p.Found)
	}
	if p.AssumedHeader {
		t.line("-- The first row is taken for the header. If it is data, add the option columns, and rename the columns.")
	}
	t.notes("-- ", p.Notes)
	if len(p.Fields) > 0 {
		t.line("-- The types %s.", p.origin())
	}
	if declared.first(func(f *Field) bool { return f.Type == "decimal" && cmp.Or(f.SQLType, "numeric") == "numeric" }) != nil {
		t.line("-- A plain numeric drops trailing zeros. To keep them, declare its scale, as in numeric(12,2).")
	}
	for _, f := range p.listed() {
		if !slices.Contains(declared.Fields, f) {
			t.line("-- Left out, because no column can have its name: %q", f.Name)
		}
	}
	if more := len(p.Fields) - len(p.listed()); more > 0 {
		t.line("-- Left out: %s.", phrase.Count(int64(more), "more field", "more fields"))
	}
	declared.table(t)
	declared.views(t)
	return []byte(t.String())
}

func (p *Pipeline) table(t *text) {
	options := slices.Concat([]string{option("connector", p.Connector.Name)}, p.Connector.options(""),
		[]string{option("format", p.Decode.Name)}, p.Decode.options(""))
	if p.SkipsTombstones {
		options = append(options, option("tombstones", "skip"))
	}
	var key []string
	fields := p.Fields
	if c := p.Changes; c != nil && c.Events {
		fields = append([]*Field{{Name: catalog.OpField, Type: "string", Example: "insert"}}, fields...)
	} else if c != nil {
		for _, name := range c.Key {
			key = append(key, parse.Identifier((&Field{Name: name}).reference()))
		}
	}
	t.line("CREATE TABLE %s (", parse.Identifier(p.tableName()))
	for i, f := range fields {
		typ, own := f.column(p.Decode.Name)
		line := parse.Identifier(f.reference()) + " " + typ
		options = append(options, own...)
		if i < len(fields)-1 || key != nil {
			line += ","
		}
		if comment := f.comment(f.Note.sql); comment != "" {
			line = fmt.Sprintf("%-28s -- %s", line, comment)
		}
		t.line("  %s", line)
	}
	if key != nil {
		t.line("  PRIMARY KEY (%s)", strings.Join(key, ", "))
	}
	t.line(") WITH (\n  %s\n);", strings.Join(options, ",\n  "))
}

func (p *Pipeline) views(t *text) {
	results := "count(*) AS records"
	groups := ""
	table := parse.Identifier(p.tableName())
	ofEvents := p.Changes != nil && p.Changes.Events // a sum over events would count a row once for each change
	if f := p.quantity(); f != nil && !ofEvents {
		column := parse.Identifier(f.reference())
		if f.SQLType == "real" { // the sum of reals is a real too
			column += "::double precision"
		}
		results += ", sum(" + column + ") AS total"
	}
	if ofEvents {
		results, groups = catalog.OpField+", "+results, " GROUP BY "+catalog.OpField
	} else if f := p.group(); f != nil {
		results, groups = parse.Identifier(f.Name)+", "+results, " GROUP BY "+parse.Identifier(f.Name)
	}
	t.line("\n-- A materialized view always holds the rows of its query.")
	t.line("CREATE MATERIALIZED VIEW %s AS\n  SELECT %s FROM %s%s;", State, results, table, groups)
	clock := p.first(func(f *Field) bool {
		typ, _ := f.column(p.Decode.Name)
		return typ == "timestamptz" || typ == "timestamp"
	})
	if clock != nil {
		t.line("\n-- For a row per hour, uncomment this view.")
		t.line("-- CREATE MATERIALIZED VIEW hourly AS")
		t.line("--   SELECT date_trunc('hour', %s) AS hour, count(*) AS records FROM %s GROUP BY 1;",
			parse.Identifier(clock.reference()), table)
	}
}

// migratesAutomatically writes the setting that makes the pipeline apply edits to its file when it starts.
func (t *text) migratesAutomatically() {
	t.line("-- A start fills the views that you have added or changed. So does each save, under run --watch.")
	t.line("SET migration.auto = true;\n")
}

// writesNumbers writes the setting that makes the sinks of a new pipeline write decimals as JSON numbers.
func (t *text) writesNumbers() {
	t.line("-- Sinks write a numeric, such as a sum, as a number in JSON. The default is a string.")
	t.line("SET json_decimals = 'number';\n")
}

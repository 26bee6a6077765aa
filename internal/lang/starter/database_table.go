package starter

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/client/pgsource"
	"github.com/tridentd/tridentd/internal/client/sqldb"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlfile"
)

// types declares the types of a database, and finds those that columns can have.
type types struct {
	all        []pgsource.SchemaType
	statements map[uint32]string // by OID
	accepted   map[string]bool   // the results of accepts, by its statements
}

func newTypes(all []pgsource.SchemaType) *types {
	y := &types{all: all, statements: map[uint32]string{}, accepted: map[string]bool{}}
	var earlier []uint32
	for _, t := range all {
		y.statements[t.OID] = y.statement(t, earlier)
		earlier = append(earlier, t.OID)
	}
	return y
}

func (y *types) statement(t pgsource.SchemaType, earlier []uint32) string {
	if t.Base == nil {
		labels := make([]string, len(t.Labels))
		for i, label := range t.Labels {
			labels[i] = sqldb.Literal(label)
		}
		return "CREATE TYPE " + qualified(t.Name) + " AS ENUM (" + strings.Join(labels, ", ") + ");\n"
	}
	parts := []string{"CREATE DOMAIN", qualified(t.Name), "AS", y.nearest(*t.Base, earlier, "")}
	if t.NotNull {
		parts = append(parts, "NOT NULL")
	}
	return strings.Join(append(parts, t.Checks...), " ") + ";\n"
}

// declarations returns the statements of some types.
func (y *types) declarations(oids []uint32) string {
	var b strings.Builder
	for _, t := range y.all {
		if slices.Contains(oids, t.OID) {
			b.WriteString(y.statements[t.OID])
		}
	}
	return b.String()
}

// nearest returns a type, or the most similar one, that a column with a constraint can have. Any value can be read as text.
func (y *types) nearest(t pgsource.TypeName, needs []uint32, constraint string) string {
	for _, name := range []string{t.Full, t.Plain} {
		if t.Dimensions <= 1 && y.accepts(y.declarations(needs)+"CREATE TABLE t (c "+name+" "+constraint+");") {
			return name
		}
	}
	return "text"
}

func (y *types) accepts(statements string) bool {
	ok, known := y.accepted[statements]
	if !known {
		ok = len(sqlfile.Read("", statements, nil, nil).Errors) == 0
		y.accepted[statements] = ok
	}
	return ok
}

// write writes the types that some tables use.
func (y *types) write(t *text, tables []*declaredTable) {
	var needs []uint32
	for _, table := range tables {
		for _, c := range table.columns {
			needs = append(needs, c.Needs...)
		}
	}
	if needs != nil {
		t.line("")
		t.WriteString(y.declarations(needs))
	}
}

// declaredTable is a table as the file has it.
type declaredTable struct {
	*pgsource.SchemaTable
	columns   []declaredColumn
	remarks   []string
	obstacles []string // why it cannot be read, each with its remedy
}

type declaredColumn struct {
	pgsource.SchemaColumn
	as    string // the declared type
	isKey bool
}

func (y *types) declare(t *pgsource.SchemaTable) *declaredTable {
	table := &declaredTable{SchemaTable: t}
	for _, err := range t.Faults {
		table.obstacles = append(table.obstacles, withRemedy(err))
	}
	for _, text := range t.Warnings {
		table.remarks = append(table.remarks, "Warning: "+text+".")
	}
	if t.Inherited {
		table.remarks = append(table.remarks, "It has only its own rows, and not those of the tables that inherit from it.")
	}
	for _, c := range t.Columns {
		column, constraint := declaredColumn{SchemaColumn: c, isKey: slices.Contains(t.Key, c.Name)}, ""
		if column.isKey {
			constraint = "PRIMARY KEY"
		}
		switch {
		case c.IsGenerated:
			table.remarks = append(table.remarks, parse.Identifier(c.Name)+" is generated, so it is not replicated. Compute it in a view.")
		case catalog.IsProperty(c.Name) || c.Name == catalog.OpField:
			table.remarks = append(table.remarks, parse.Identifier(c.Name)+" is left out, because its name is reserved.")
		default:
			column.as = y.nearest(c.Type, c.Needs, constraint)
			table.columns = append(table.columns, column)
		}
	}
	return table
}

func (d *declaredTable) statement() string {
	t := new(text)
	for _, remark := range d.remarks {
		t.comment(remark)
	}
	t.line("CREATE TABLE %s (", qualified(d.Name))
	for i, c := range d.columns {
		line := parse.Identifier(c.Name) + " " + c.as
		if c.Collation != "" {
			line += " COLLATE " + parse.Identifier(c.Collation)
		}
		if c.NotNull && !c.isKey {
			line += " NOT NULL"
		}
		if i < len(d.columns)-1 || len(d.Key) > 0 {
			line += ","
		}
		if c.as != c.Type.Full || c.Type.Dimensions > 1 {
			original := c.Type.Full + strings.Repeat("[]", max(c.Type.Dimensions-1, 0))
			line = fmt.Sprintf("%-28s -- %s in the database", line, strings.Join(strings.Fields(original), " "))
		}
		t.line("  %s", line)
	}
	if len(d.Key) > 0 {
		key := make([]string, len(d.Key))
		for i, name := range d.Key {
			key[i] = parse.Identifier(name)
		}
		t.line("  PRIMARY KEY (%s)", strings.Join(key, ", "))
	}
	t.line(") WITH (connector = 'postgres');")
	return t.String()
}

var (
	textType   = regexp.MustCompile(`^(text|character( varying)?(\(\d+\))?)$`)
	numberType = regexp.MustCompile(`^(smallint|integer|bigint|numeric(\(.*\))?)$`)
	// aCategory matches the names of texts that tend to have few values.
	aCategory = regexp.MustCompile(`(?i)(status|state|type|kind|category|country|region|city|currency|customer)$`)
)

// example returns the columns by which a view could group the table, and that it could add up. Either may be empty.
func (d *declaredTable) example() (group, quantity string) {
	for _, c := range slices.Backward(d.columns) {
		switch {
		case c.isKey || c.Name == "records" || c.Name == "total":
		case c.IsEnum || c.as == "boolean" || textType.MatchString(c.as) && aCategory.MatchString(c.Name):
			group = parse.Identifier(c.Name)
		case numberType.MatchString(c.as) && !notAQuantity.MatchString(c.Name):
			quantity = parse.Identifier(c.Name)
		}
	}
	return group, quantity
}

// exampleView writes a view of the first table that has the most to show.
func exampleView(t *text, tables []*declaredTable) {
	interest := func(d *declaredTable) int {
		group, quantity := d.example()
		return min(len(group), 1) + min(len(quantity), 1)
	}
	table := slices.MaxFunc(tables, func(a, b *declaredTable) int { return interest(a) - interest(b) })
	group, quantity := table.example()
	results, groups := "count(*) AS records", ""
	if quantity != "" {
		results += ", sum(" + quantity + ") AS total"
	}
	if group != "" {
		results, groups = group+", "+results, " GROUP BY "+group
	}
	t.line("\n-- A materialized view always holds the rows of its query.")
	t.line("CREATE MATERIALIZED VIEW %s AS\n  SELECT %s FROM %s%s;", viewName(tables), results, qualified(table.Name), groups)
}

// viewName returns a name for the example view that no table or schema has.
func viewName(tables []*declaredTable) string {
	name := State
	isTaken := func(d *declaredTable) bool { return d.Name.Name == name || d.Schema == name }
	for n := 2; slices.ContainsFunc(tables, isTaken); n++ {
		name = fmt.Sprintf("%s_%d", State, n)
	}
	return name
}

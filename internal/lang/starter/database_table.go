package starter

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/client/pgsource"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlfile"
)

// declaredTable is a table as the file has it.
type declaredTable struct {
	*pgsource.SchemaTable
	columns   []declaredColumn
	remarks   []string
	obstacles []string // why it cannot be read, each with its remedy
	// unusable says for some columns why a view of the database that reads one cannot move.
	unusable map[string]string
	// acknowledged says that its declaration has ignore_row_security.
	acknowledged bool
}

type declaredColumn struct {
	pgsource.SchemaColumn
	as    string // the declared type
	isKey bool
}

func (f *databaseFile) declareTable(t *pgsource.SchemaTable) *declaredTable {
	table := &declaredTable{SchemaTable: t, unusable: map[string]string{}}
	for _, err := range t.Faults {
		table.obstacles = append(table.obstacles, withRemedy(err))
	}
	for _, text := range t.Warnings {
		table.remarks = append(table.remarks, "Warning: "+text+".")
	}
	table.acknowledged = t.HasPolicies && f.IgnoreRowSecurity
	if t.HasPolicies && !table.acknowledged {
		table.remarks = append(table.remarks, wrapped("Warning: "+table.policyWarning()+"."))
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
		case c.Generated != "" && column.isKey:
			table.remarks = append(table.remarks, parse.Identifier(c.Name)+" is generated, so it is not replicated.")
		case catalog.IsProperty(c.Name) || c.Name == catalog.OpField:
			table.remarks = append(table.remarks, parse.Identifier(c.Name)+" is left out, because its name is reserved.")
			table.unusable[c.Name] = fmt.Sprintf("column %s of %s is left out, because its name is reserved", c.Name, t.Name)
		default:
			column.as = f.types.nearest(c.Type, c.Needs, constraint)
			table.columns = append(table.columns, column)
		}
		if column.as == "text" && c.Type.Plain != "text" {
			table.unusable[c.Name] = fmt.Sprintf("column %s of %s is a text here, which may change its results", c.Name, t.Name)
		}
	}
	f.checkGenerated(table)
	return table
}

func (d *declaredTable) policyWarning() string {
	return d.String() + " has row-level security, and each reader of the pipeline can query all its stored rows; " +
		"if they may, give the table the option ignore_row_security = true"
}

// checkGenerated leaves out the generated columns whose expressions are not supported.
func (f *databaseFile) checkGenerated(t *declaredTable) {
	isGenerated := func(c declaredColumn) bool { return c.Generated != "" }
	inputs := slices.DeleteFunc(slices.Clone(t.columns), isGenerated)
	t.columns = slices.DeleteFunc(t.columns, func(c declaredColumn) bool {
		if !isGenerated(c) {
			return false
		}
		probe := &declaredTable{SchemaTable: t.SchemaTable, columns: append(slices.Clip(inputs), c)}
		head := new(text)
		f.locale(head)
		head.WriteString(f.prerequisites(f.needsOf([]*declaredTable{probe}, nil)))
		file := sqlfile.Read("", head.String()+probe.statement(), nil, nil)
		if len(file.Tables) == 0 || file.Tables[0].Uncomputed == nil {
			return false
		}
		t.unusable[c.Name] = file.Tables[0].Uncomputed[0]
		t.remarks = append(t.remarks, wrapped("Left out: "+t.unusable[c.Name]))
		return true
	})
}

func (d *declaredTable) statement() string {
	t := new(text)
	for _, remark := range d.remarks {
		t.comment(remark)
	}
	constraints := d.constraints()
	t.line("CREATE TABLE %s (", qualified(d.Name))
	for i, c := range d.columns {
		line := parse.Identifier(c.Name) + " " + c.as
		if c.Collation != "" {
			line += " COLLATE " + parse.Identifier(c.Collation)
		}
		if c.NotNull && !c.isKey {
			line += " NOT NULL"
		}
		if c.Generated != "" {
			line += " GENERATED ALWAYS AS (" + c.Generated + ") STORED"
		}
		if i < len(d.columns)-1 || len(constraints) > 0 {
			line += ","
		}
		if c.as != c.Type.Full || c.Type.Dimensions > 1 {
			original := c.Type.Full + strings.Repeat("[]", max(c.Type.Dimensions-1, 0))
			line = fmt.Sprintf("%-28s -- %s in the database", line, strings.Join(strings.Fields(original), " "))
		}
		t.line("  %s", line)
	}
	if len(constraints) > 0 {
		t.line("  %s", strings.Join(constraints, ",\n  "))
	}
	options := "connector = 'postgres'"
	if d.acknowledged {
		options += ", ignore_row_security = true"
	}
	t.line(") WITH (%s);", options+d.estimates())
	return parse.EscapeCarriageReturns(t.String())
}

var (
	textType   = regexp.MustCompile(`^(text|character( varying)?(\(\d+\))?)$`)
	numberType = regexp.MustCompile(`^(smallint|integer|bigint|numeric(\(.*\))?)$`)
	// aCategory matches the names of texts that tend to have few values.
	aCategory = regexp.MustCompile(`(?i)(status|state|type|kind|category|country|region|city|currency|customer)$`)
)

// example returns the columns by which a view could group the table, and that it could add up. Either may be empty.
func (d *declaredTable) example() (group, quantity string) {
	if d.HasPolicies && !d.acknowledged { // an example must not show what they hide
		return "", ""
	}
	for _, c := range slices.Backward(d.columns) {
		switch {
		case c.isKey || c.Generated != "" || c.Name == "records" || c.Name == "total":
		case c.IsEnum || c.as == "boolean" || textType.MatchString(c.as) && aCategory.MatchString(c.Name):
			group = parse.Identifier(c.Name)
		case numberType.MatchString(c.as) && !notAQuantity.MatchString(c.Name):
			quantity = parse.Identifier(c.Name)
		}
	}
	return group, quantity
}

// exampleView writes a view of the first table that has the most to show.
func (f *databaseFile) exampleView(t *text, tables []*declaredTable) {
	interest := func(d *declaredTable) int {
		if d.HasPolicies {
			return -1
		}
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
	from := qualified(table.Name)
	if table.Inherited {
		from = "ONLY " + from
	}
	t.line("\n-- A materialized view always holds the rows of its query.")
	query := parse.EscapeCarriageReturns("SELECT " + results + " FROM " + from + groups)
	t.line("CREATE MATERIALIZED VIEW %s AS\n  %s;", f.viewName(tables), query)
}

// viewName returns a name for the example view that no table, view or schema has.
func (f *databaseFile) viewName(tables []*declaredTable) string {
	name := State
	isTaken := func(d *declaredTable) bool { return d.Name.Name == name || d.Schema == name }
	isView := func(v *pgsource.SchemaView) bool { return v.Name.Name == name || v.Schema == name }
	for n := 2; slices.ContainsFunc(tables, isTaken) || slices.ContainsFunc(f.Schema.Views, isView); n++ {
		name = fmt.Sprintf("%s_%d", State, n)
	}
	return name
}

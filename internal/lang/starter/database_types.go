package starter

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/client/pgsource"
	"github.com/tridentd/tridentd/internal/client/sqldb"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlfile"
)

// types declares the types of a database, and finds those that columns can have.
type types struct {
	all        []pgsource.SchemaType
	statements map[uint32]string // by OID
	tried      map[string]trial  // by their statements
}

func newTypes(all []pgsource.SchemaType) *types {
	y := &types{all: all, statements: map[uint32]string{}, tried: map[string]trial{}}
	var earlier []uint32
	for _, t := range all {
		y.statements[t.OID] = y.statement(t, earlier)
		earlier = append(earlier, t.OID)
	}
	return y
}

func (y *types) statement(t pgsource.SchemaType, earlier []uint32) string {
	if t.IsComposite {
		return "CREATE TYPE " + qualified(t.Name) + " AS (" + strings.Join(t.Fields, ", ") + ");\n"
	}
	if t.Base == nil {
		labels := make([]string, len(t.Labels))
		for i, label := range t.Labels {
			labels[i] = sqldb.Literal(label)
		}
		return "CREATE TYPE " + qualified(t.Name) + " AS ENUM (" + strings.Join(labels, ", ") + ");\n"
	}
	base, _ := y.nearest(*t.Base, earlier, "")
	parts := []string{"CREATE DOMAIN", qualified(t.Name), "AS", base}
	if t.NotNull {
		parts = append(parts, "NOT NULL")
	}
	return strings.Join(append(parts, t.Checks...), " ") + ";\n"
}

// declarations returns the statements of some types, and of the types in them.
func (y *types) declarations(oids []uint32) string {
	needed := map[uint32]bool{}
	for _, t := range y.all {
		if slices.Contains(oids, t.OID) {
			needed[t.OID] = true
			for _, oid := range t.Needs {
				needed[oid] = true
			}
		}
	}
	var b strings.Builder
	for _, t := range y.all {
		if needed[t.OID] {
			b.WriteString(y.statements[t.OID])
		}
	}
	return b.String()
}

// nearest returns a type, or the most similar one, that a column with a constraint can have. Any value can be read as text.
func (y *types) nearest(t pgsource.TypeName, needs []uint32, constraint string) (written string, _ sqltype.Type) {
	for _, name := range []string{t.Full, t.Plain} {
		result := y.try(y.declarations(needs) + "CREATE TABLE t (c " + name + " " + constraint + ");")
		if t.Dimensions <= 1 && result.accepted {
			return name, result.column
		}
	}
	return "text", sqltype.Text
}

// trial is the result of reading some statements.
type trial struct {
	accepted bool
	column   sqltype.Type // the type of the first column, if the statements declare a table
}

func (y *types) try(statements string) trial {
	result, known := y.tried[statements]
	if known {
		return result
	}
	file := sqlfile.Read("", parse.EscapeCarriageReturns(statements), nil, nil)
	result.accepted = len(file.Errors) == 0
	if result.accepted && len(file.Tables) > 0 {
		result.column = file.Tables[0].Columns[0].Type
	}
	y.tried[statements] = result
	return result
}

func (y *types) accepts(statements string) bool { return y.try(statements).accepted }

// declarable returns those of some types whose declarations are valid.
func (y *types) declarable(oids []uint32) []uint32 {
	return slices.DeleteFunc(slices.Clone(oids), func(oid uint32) bool { return !y.accepts(y.declarations([]uint32{oid})) })
}

// writeOverrides writes the casts and operators that are for a domain, or the others.
func (f *databaseFile) writeOverrides(t *text, ofDomain bool, comment string) {
	var statements []string
	for _, o := range f.Schema.Overrides {
		if o.OfDomain == ofDomain {
			statements = append(statements, o.Statement)
		}
	}
	if len(statements) > 0 {
		t.line("\n-- %s", comment)
		t.line("%s;", strings.Join(statements, ";\n"))
	}
}

// writeDomainOperators follows the views. The database's catalog shows which of those use such an operator, whereas the
// statement would refuse every view that applies the built-in one to the base type.
func (f *databaseFile) writeDomainOperators(t *text) {
	f.writeOverrides(t, true, "A function or a later view that may need one of these is refused, so that it gets no built-in operator.")
}

// prerequisites returns the statements of the needed types and functions.
func (f *databaseFile) prerequisites(needs pgsource.Needs) string {
	t := new(text)
	if declared := f.types.declarations(needs.Types); declared != "" {
		t.WriteString("\n" + declared)
	}
	f.writeOverrides(t, false, "A query that needs one of these is refused. Without them, it could get a built-in cast or operator.")
	functions := new(text)
	for _, function := range f.Schema.Functions {
		if function.Statement != "" && slices.Contains(needs.Functions, function.OID) && f.types.accepts(function.Statement) {
			functions.line("\n%s;", function.Statement)
		}
	}
	path := f.Schema.SearchPath
	if functions.String() == "" || path == "" || path == relname.Public {
		return parse.EscapeCarriageReturns(t.String() + functions.String())
	}
	t.line("\n-- The database's search path, for the names in the bodies of its functions.")
	t.line("SET search_path = %s;", path)
	t.WriteString(functions.String())
	t.line("\nSET search_path = public;")
	return parse.EscapeCarriageReturns(t.String())
}

// needsOf returns what some tables and views need. A file without the database's views also gets the types that no column
// has, for the views that its user will write.
func (f *databaseFile) needsOf(tables []*declaredTable, views []*declaredView) (needs pgsource.Needs) {
	for _, t := range f.Schema.Types {
		if !t.InColumn && f.Schema.Views == nil && !f.isImport {
			needs.Types = append(needs.Types, t.OID)
		}
	}
	for _, a := range f.ambiguousAggregates() {
		needs.Types = append(needs.Types, a.Needs.Types...)
	}
	for _, table := range tables {
		for _, c := range table.columns {
			needs.Types = append(needs.Types, c.Needs...)
			needs.Add(c.GeneratedNeeds)
		}
	}
	for _, v := range views {
		if !v.isLeftOut() { // a function that cannot be inlined may hold a password, as for dblink
			needs.Add(v.Needs)
		}
	}
	return needs
}

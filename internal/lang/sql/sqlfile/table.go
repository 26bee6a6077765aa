package sqlfile

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlexpr"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
)

// EventTime is the option that names the column of a table's event time.
const EventTime = "event_time"

// Table is a source.
type Table struct {
	*sqlquery.Relation
	Options []Option
	// Computed has the generated columns that queries compute.
	Computed []receiver.Generated
	// ComputedColumns has their declarations, in the same order.
	ComputedColumns []sqlquery.Column
	// Uncomputed has a warning for each generated column whose expression is not supported.
	Uncomputed []string
	// GeneratedTime is set if the source computes its event time. Columns then lacks that column.
	GeneratedTime *sqlquery.Generation
	// Defaults has the values of the columns that a record lacks, by name.
	Defaults map[string]*catalog.Default

	with      []*ast.Node // the items of WITH (...)
	keyName   string      // the name of the primary key constraint
	keyAt     int
	indexes   map[string][]string       // the columns of its unique indexes, by name
	generated map[string]*ast.Node      // the expressions of its generated columns, by name
	defaults  map[string]writtenDefault // by the name of the column
	children  []*Table                  // its partitions, and the tables that inherit from it
	partition bool
	sink      bool // an INSERT writes it
	written   bool // the second pass has reached that INSERT
}

// createTable reads CREATE TABLE in the first pass.
func (r *reader) createTable(s *ast.CreateStmt) {
	t := &Table{Relation: r.newRelation(s.Relation), with: s.Options, indexes: map[string][]string{}}
	t.generated = map[string]*ast.Node{}
	t.defaults = map[string]writtenDefault{}
	if s.IfNotExists && r.declared(t.Name) != nil {
		return
	}
	if s.OfTypename != nil {
		r.errorf(t.At, "list its columns", "a table OF a type is not supported")
		t.Broken = true
	}
	t.partition = s.Partbound != nil
	for _, n := range s.InhRelations {
		if parent := r.copyColumns(t, n.GetRangeVar(), t.partition); parent != nil {
			parent.children = append(parent.children, t)
			maps.Copy(t.generated, parent.generated)
			maps.Copy(t.defaults, parent.defaults)
		}
	}
	inherited := len(t.Columns)
	for _, n := range s.TableElts {
		if def := n.GetColumnDef(); def != nil && slices.ContainsFunc(t.Columns[:inherited], isColumn(def.Colname)) {
			r.columnConstraints(t, def)
		} else if def != nil {
			r.addColumn(t, def)
		} else if like := n.GetTableLikeClause(); like != nil {
			const includingDefaults, includingGenerated, includingIndexes = 1 << 3, 1 << 4, 1 << 6
			from := r.copyColumns(t, like.Relation, like.Options&includingIndexes != 0)
			if from != nil && like.Options&includingDefaults != 0 {
				maps.Copy(t.defaults, from.defaults)
			}
			if from != nil && like.Options&includingGenerated != 0 {
				maps.Copy(t.generated, from.generated)
			}
		}
	}
	for _, n := range s.TableElts {
		if c := n.GetConstraint(); c != nil {
			r.constraint(t, c, parse.Names(c.Keys))
		}
	}
	r.catalog = append(r.catalog, t.Relation)
	r.tableOf[t.Relation] = t
	r.created[s] = t
}

// copyColumns gives a table the columns of another one, and returns that. It returns nil after a mistake.
func (r *reader) copyColumns(t *Table, v *ast.RangeVar, withKey bool) *Table {
	from := r.findTable(v)
	if from == nil {
		r.errorf(int(v.Location), "create it before this table", "there is no table %s", sqlquery.Written(v))
		t.Broken = true
		return nil
	}
	for _, c := range from.Columns {
		if !slices.ContainsFunc(t.Columns, isColumn(c.Name)) {
			t.Columns = append(t.Columns, c)
		}
	}
	if withKey && from.Key != nil {
		t.Key = slices.Clone(from.Key)
		t.keyName = r.defaultKeyName(t)
		t.keyAt = from.keyAt
	}
	t.Broken = t.Broken || from.Broken
	t.Misread = cmp.Or(t.Misread, from.Misread)
	return from
}

func isColumn(name string) func(sqlquery.Column) bool {
	return func(c sqlquery.Column) bool { return c.Name == name }
}

// serials has the integer type of each serial type.
var serials = map[string]string{
	"smallserial": "int2", "serial2": "int2", "serial": "int4", "serial4": "int4", "bigserial": "int8", "serial8": "int8",
}

func (r *reader) addColumn(t *Table, def *ast.ColumnDef) {
	c, typeName := sqlquery.Column{Name: def.Colname, At: int(def.Location)}, def.TypeName
	if typeName == nil { // a partition can only add constraints to the columns of its parent
		r.column(t.Relation, c.Name, c.At)
		return
	}
	if integer := serials[strings.Join(parse.Names(typeName.Names), ".")]; integer != "" && typeName.ArrayBounds == nil {
		name := &ast.Node{Node: &ast.Node_String_{String_: &ast.String{Sval: integer}}}
		typeName, c.NotNull = &ast.TypeName{Names: []*ast.Node{name}, Location: typeName.Location}, true
	}
	var ok bool
	switch c.Type, ok = r.binder.ColumnType(typeName); {
	case !ok:
		t.Broken = true
		return
	case slices.ContainsFunc(t.Columns, isColumn(c.Name)):
		r.errorf(c.At, "", "%s has two columns named %s", t.Name, c.Name)
		return
	}
	t.Misread = cmp.Or(t.Misread, r.binder.MisreadType(def.TypeName))
	c.Collation = r.columnCollation(t, c.Name, def)
	t.Columns = append(t.Columns, c)
	r.columnConstraints(t, def)
}

func (r *reader) columnConstraints(t *Table, def *ast.ColumnDef) {
	for _, n := range def.Constraints {
		r.constraint(t, n.GetConstraint(), []string{def.Colname})
	}
}

// constraint applies a constraint on the given columns. It reports whether that is one on which queries rely.
func (r *reader) constraint(t *Table, c *ast.Constraint, columns []string) (relied bool) {
	switch at := int(c.Location); {
	case c.Contype == ast.ConstrType_CONSTR_PRIMARY:
		r.primaryKey(t, c, columns)
	case c.Contype == ast.ConstrType_CONSTR_UNIQUE:
		t.noteUnique(columns)
		return false
	case c.Contype == ast.ConstrType_CONSTR_DEFAULT:
		t.setDefault(columns[0], c.RawExpr)
	case c.Contype == ast.ConstrType_CONSTR_GENERATED:
		t.generated[columns[0]] = c.RawExpr
	case c.Contype == ast.ConstrType_CONSTR_NOTNULL && !c.SkipValidation, c.Contype == ast.ConstrType_CONSTR_IDENTITY:
		for _, name := range columns {
			r.setNotNull(t, name, at, true)
		}
	default:
		return false
	}
	return true
}

func (r *reader) primaryKey(t *Table, c *ast.Constraint, columns []string) {
	at := int(c.Location)
	if c.Indexname != "" {
		columns = t.indexes[c.Indexname]
	}
	switch {
	case t.Key != nil:
		r.errorf(at, "write PRIMARY KEY (a, b) after the columns", "%s has two primary keys", t.Name)
		return
	case len(columns) == 0:
		r.errorf(at, "write PRIMARY KEY (columns)", "%s has no unique index %s", t.Name, c.Indexname)
		return
	}
	t.keyName, t.keyAt = cmp.Or(c.Conname, c.Indexname, r.defaultKeyName(t)), at
	for _, name := range columns {
		if slices.Contains(t.Key, name) {
			r.errorf(at, "", "a primary key has each column once")
		} else if r.setNotNull(t, name, at, true) {
			t.Key = append(t.Key, name)
		}
	}
}

// defaultKeyName returns the name that PostgreSQL gives to a primary key. It is shortened to fit an identifier, and gets
// a number if another key has it, such as that of a table that was renamed.
func (r *reader) defaultKeyName(t *Table) string {
	const maxIdentifier = 63
	table, _ := relname.Parse(t.Name)
	for n, suffix := 1, "_pkey"; ; n, suffix = n+1, "_pkey"+strconv.Itoa(n) {
		name := strings.ToValidUTF8(table.Name[:min(len(table.Name), maxIdentifier-len(suffix))], "") + suffix
		hasName := func(rel *sqlquery.Relation) bool {
			other := r.tableOf[rel]
			if other == nil || other.Key == nil || other.keyName != name {
				return false
			}
			owner, _ := relname.Parse(rel.Name)
			return owner.Schema == table.Schema
		}
		if !slices.ContainsFunc(r.catalog, hasName) {
			return name
		}
	}
}

// setNotNull sets whether a column is NOT NULL. It returns false if the table has no such column.
func (r *reader) setNotNull(t *Table, name string, at int, notNull bool) bool {
	i := r.column(t.Relation, name, at)
	if i >= 0 {
		t.Columns[i].NotNull = notNull || slices.Contains(t.Key, name)
	}
	return i >= 0
}

// declareTable makes a table visible to queries, in the second pass. It is a source or, if an INSERT writes it, a sink.
func (r *reader) declareTable(t *Table) {
	t.Options = r.options(t.with)
	if t.partition && len(t.Options) == 0 { // its rows are read through its parent
		r.Skipped[skippedPartitions]++
		return
	}
	if len(t.Columns) == 0 && !t.Broken {
		r.errorf(t.At, "as in (id bigint PRIMARY KEY, name text)", "table %s has no columns", t.Name)
		t.Broken = true
	}
	if t.sink {
		t.Unreadable = isSink
	} else {
		r.checkKeyTypes(t)
		r.eventTime(t)
		r.takeEstimates(t)
		r.bindDefaults(t)
		t.HasHistory = slices.ContainsFunc(t.Options, func(o Option) bool { return o.Name() == "history" })
		t.Duplicates = t.Key == nil && hasChanges(t.Options) && !slices.ContainsFunc(t.Columns, isColumn(catalog.OpField))
	}
	if _, ok := r.declare(t.Relation); ok && !t.sink {
		r.Tables = append(r.Tables, r.bindGenerated(t))
	}
}

// hasChanges reports whether the records of a source are the changes of a database table.
func hasChanges(options []Option) bool {
	return slices.ContainsFunc(options, func(o Option) bool {
		name, value := o.Name(), o.Values[0].Text
		return name == "format" && value == "debezium" || name == "connector" && value == "postgres"
	})
}

// checkKeyTypes checks the primary key of a source, and removes the columns that cannot be in one.
func (r *reader) checkKeyTypes(t *Table) {
	for _, c := range t.Columns {
		if i := slices.Index(t.Key, c.Name); i >= 0 && !c.Type.IsEqualityKey() {
			r.errorf(t.keyAt, "", "the primary key of a table that is read cannot have an interval, a json, a jsonb, an array or a bpchar without a length")
			t.Key, t.Broken = slices.Delete(t.Key, i, i+1), true
		}
	}
	if len(t.Key) == 0 {
		t.Key = nil
	}
}

func (r *reader) eventTime(t *Table) {
	for _, o := range t.Options {
		if o.Name() != EventTime {
			continue
		}
		v := o.Values[0]
		switch i := r.columnSpelled(t.Relation, v.Text, v.At, sqlexpr.AsIs); {
		case i < 0:
		case !t.Columns[i].Type.Is(sqlfunc.Timestamptz) && !t.Columns[i].Type.Is(sqlfunc.Timestamp):
			r.errorf(v.At, "declare it as timestamptz", "event time needs a timestamp, %s is %s", v.Text, t.Columns[i].Type)
		default:
			t.Time = v.Text
		}
	}
}

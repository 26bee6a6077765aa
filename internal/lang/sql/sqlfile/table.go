package sqlfile

import (
	"slices"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
)

// EventTime is the option that names the column of a table's event time.
const EventTime = "event_time"

// table reads CREATE TABLE, which declares a source or, if an INSERT writes it, a sink.
func (r *reader) table(s *ast.CreateStmt) {
	t := &Table{Relation: r.name(s.Relation), Options: r.options(s.Options)}
	if len(s.InhRelations) > 0 || s.Partspec != nil || s.OfTypename != nil {
		r.errorf(t.At, "list its columns", "INHERITS, PARTITION and OF are not supported")
	}
	for _, n := range s.TableElts {
		if def := n.GetColumnDef(); def != nil {
			r.columnDef(t.Relation, def)
		} else if n.GetConstraint() == nil {
			r.errorf(t.At, "list its columns", "LIKE is not supported")
			t.Broken = true
		}
	}
	for _, n := range s.TableElts {
		if c := n.GetConstraint(); c != nil {
			r.constraint(t.Relation, c, parse.Names(c.Keys))
		}
	}
	if len(s.TableElts) == 0 {
		r.errorf(t.At, "as in (id bigint PRIMARY KEY, name text)", "table %s has no columns", t.Name)
	}
	_, written := r.targets[t.Name]
	if written {
		t.Unreadable = isSink
	} else {
		r.eventTime(t)
	}
	if _, ok := r.declare(t.Relation); ok && written {
		r.targets[t.Name] = &target{Table: t}
	} else if ok {
		r.Tables = append(r.Tables, t)
	}
}

func (r *reader) columnDef(t *sqlquery.Relation, def *ast.ColumnDef) {
	c := sqlquery.Column{Name: def.Colname, At: int(def.Location)}
	var ok bool
	switch c.Type, ok = r.binder.Type(def.TypeName); {
	case !ok:
		t.Broken = true
		return
	case slices.ContainsFunc(t.Columns, func(o sqlquery.Column) bool { return o.Name == c.Name }):
		r.errorf(c.At, "", "%s has two columns named %s", t.Name, c.Name)
		return
	case def.CollClause != nil && !slices.Equal(parse.Names(def.CollClause.Collname), []string{"C"}):
		r.errorf(int(def.CollClause.Location), "remove it", `texts are compared by their bytes, as with COLLATE "C"`)
	}
	t.Columns = append(t.Columns, c)
	for _, n := range def.Constraints {
		r.constraint(t, n.GetConstraint(), []string{c.Name})
	}
}

// constraint applies a constraint on the given columns.
func (r *reader) constraint(t *sqlquery.Relation, c *ast.Constraint, columns []string) {
	switch at := int(c.Location); c.Contype {
	case ast.ConstrType_CONSTR_NULL:
	case ast.ConstrType_CONSTR_PRIMARY, ast.ConstrType_CONSTR_NOTNULL:
		primary := c.Contype == ast.ConstrType_CONSTR_PRIMARY
		if primary && t.Key != nil {
			r.errorf(at, "write PRIMARY KEY (a, b) after the columns", "%s has two primary keys", t.Name)
			return
		}
		_, written := r.targets[t.Name]
		for _, name := range columns {
			i := r.column(t, name, at)
			switch {
			case i < 0:
				continue
			case primary && slices.Contains(t.Key, name):
				r.errorf(at, "", "a primary key has each column once")
			case primary && !written && !t.Columns[i].Type.IsKey():
				r.errorf(at, "", "the primary key of a table that is read cannot have an interval, a jsonb or an array")
			case primary:
				t.Key = append(t.Key, name)
			}
			t.Columns[i].NotNull = true
		}
	case ast.ConstrType_CONSTR_DEFAULT, ast.ConstrType_CONSTR_GENERATED, ast.ConstrType_CONSTR_IDENTITY:
		r.errorf(at, "compute the value in a view, for example with coalesce()", "defaults and generated columns are not supported")
	default:
		r.errorf(at, "remove it; the source has to ensure it", "only the constraints PRIMARY KEY and NOT NULL are supported")
	}
}

func (r *reader) eventTime(t *Table) {
	for _, o := range t.Options {
		if o.Name() != EventTime {
			continue
		}
		v := o.Values[0]
		switch i := r.column(t.Relation, v.Text, v.At); {
		case i < 0:
		case !t.Columns[i].Type.Is(sqlfunc.Timestamptz) && !t.Columns[i].Type.Is(sqlfunc.Timestamp):
			r.errorf(v.At, "declare it as timestamptz", "event time needs a timestamp, %s is %s", v.Text, t.Columns[i].Type)
		default:
			t.Time = v.Text
		}
	}
}

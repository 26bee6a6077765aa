package sqlfile

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
)

// Adopted is a column that has its database's type in place of the declared one.
type Adopted struct {
	receiver.Adoption
	Written sqlquery.Column
}

// adopt applies the adoptions that the file's declarations do not reflect yet. It is called between the two passes.
func (r *reader) adopt(all []receiver.Adoption) {
	for _, a := range all {
		written := r.findColumn(a.Source, a.Column)
		if written == nil {
			continue
		}
		t, declared := sqltype.MustDecode(a.Type), written.Type.Encode()
		edited := a.Declared != "" && a.Declared != declared
		separate := t.Elem().IsEnum() && sqltype.SameFamily(t, written.Type) && t.Name() != written.Type.Name()
		needed := separate || t.Supersedes(written.Type)
		outdated := edited && (separate || !t.Holds(written.Type))
		if !needed || outdated {
			a.Type = declared
		}
		a.Declared = declared
		a.Nullable = a.Nullable && written.NotNull && !slices.Contains(r.declared(a.Source).Key, a.Column)
		a.Ordinary = a.Ordinary && r.generatedOf(a.Source)[a.Column] != nil
		if a.Type != declared || a.Nullable || a.Ordinary {
			r.Adopted = append(r.Adopted, Adopted{a, *written})
		}
	}
	for _, a := range r.Adopted { // only now, because columns can share an enum
		c := r.findColumn(a.Source, a.Column)
		c.NotNull = c.NotNull && !a.Nullable
		if a.Ordinary {
			delete(r.generatedOf(a.Source), a.Column)
		}
		switch t := sqltype.MustDecode(a.Type); {
		case a.Type == a.Declared:
		case t.Elem().IsEnum() && t.Name() == c.Type.Name():
			r.redefine(c.Type, sqltype.Enum(c.Type.Name(), t.Labels()))
		default:
			c.Type = t
		}
	}
}

// findColumn returns a column of a table, or nil.
func (r *reader) findColumn(table, name string) *sqlquery.Column {
	t := r.declared(table)
	if t == nil {
		return nil
	}
	if i := slices.IndexFunc(t.Columns, isColumn(name)); i >= 0 {
		return &t.Columns[i]
	}
	return nil
}

// widenSink lifts the limits of those columns of a sink into PostgreSQL that were wide enough until an adoption. The
// destination then decides: a row that it refuses holds the sink, whereas one that fails the cast would stop the run.
func (r *reader) widenSink(sink *sqlquery.Relation, options []Option) {
	isPostgres := func(o Option) bool { return o.Name() == "connector" && o.Values[0].Text == "postgres" }
	if r.Adopted == nil || !slices.ContainsFunc(options, isPostgres) {
		return
	}
	uncast := *sink
	uncast.Columns = nil
	for _, c := range sink.Columns {
		uncast.Aliases = append(uncast.Aliases, c.Name)
	}
	q := sqlquery.Bind(r.newBinder(), r.catalog, &uncast)
	if q == nil { // binding the sink itself reports why
		return
	}
	read := algebra.ReadColumns(q.Root)
	sink.Columns = slices.Clone(sink.Columns)
	for i := range sink.Columns {
		declared, result := sink.Columns[i].Type, q.Columns[i].Type
		explains := func(a Adopted) bool {
			isRead := slices.Contains(read[a.Source], a.Column)
			return isRead && sqltype.MustDecode(a.Type).Is(result) && declared.Holds(a.Written.Type)
		}
		if result.Exceeds(declared) && result.Scale == declared.Scale && slices.ContainsFunc(r.Adopted, explains) {
			sink.Columns[i].Type = result
		}
	}
}

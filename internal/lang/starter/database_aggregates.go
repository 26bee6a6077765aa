package starter

import (
	"slices"

	"github.com/tridentd/tridentd/internal/client/pgsource"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlexpr"
)

// User-defined aggregates and window functions are not supported. The catalog says which views call one, but not which
// bodies of functions do. So the file declares them, and the binder refuses the calls that may mean one.

// ambiguousAggregates returns the aggregates and window functions that could be taken for another function.
func (f *databaseFile) ambiguousAggregates() (all []*pgsource.SchemaFunction) {
	for _, a := range f.Schema.Functions {
		sharesName := func(o *pgsource.SchemaFunction) bool { return o.Statement != "" && o.Name.Name == a.Name.Name }
		if a.Declaration != "" && (sqlexpr.IsBuiltIn(a.Name.Name) || slices.ContainsFunc(f.Schema.Functions, sharesName)) {
			all = append(all, a)
		}
	}
	return all
}

// writeAggregates is called after the database's views are written. A declaration does not apply to the views before
// it, whose calls the database has resolved already.
func (f *databaseFile) writeAggregates(t *text) {
	all := f.ambiguousAggregates()
	if len(all) > 0 {
		t.line("\n-- A function or a later view that calls one of these is refused, so that it gets no other of that name.")
	}
	for _, a := range all {
		t.line("%s;", parse.EscapeCarriageReturns(a.Declaration))
	}
}

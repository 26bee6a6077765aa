package sqlquery

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlexpr"
)

// Declarations are what a pipeline file has declared, as far as ad hoc queries need it to read the file's plain views.
// Such a view is bound again for each query, with the names, types and locale of its file. It therefore means the same
// for every reader.
type Declarations struct {
	File      *parse.File
	Locale    sqlfunc.Locale
	Types     sqlexpr.Types
	Routines  sqlexpr.Routines
	Overrides sqlexpr.Overrides
	Relations []*Relation
	// Results has the columns of each plain view, by its name.
	Results map[string][]Column
	// Zoned names the queries whose rows depend on the time zone. It is safe for concurrent use.
	Zoned func() []string
	// SessionPath is the search_path with which sessions begin, as SQL. It is empty for the default.
	SessionPath string

	// The planning of the materialized views fills these. Each is in OnRead or, if it is stored, in Orders. Parts names
	// the views that are stored for them.
	OnRead map[string]*OnRead
	Orders map[string]ViewOrder
	Parts  []string
}

// Hints returns the planner's hints by table. It omits the tables that have none.
func (d *Declarations) Hints() algebra.Hints {
	all := algebra.Hints{}
	for _, r := range d.Relations {
		if !r.Hints.IsEmpty() {
			all[r.Name] = r.Hints
		}
	}
	return all
}

// PlainViews returns the views that are not stored, for the catalog of ad hoc queries. They read the states in that
// catalog in place of the file's tables and stored views. It also gives those states their orders. exists reports
// whether the store has a state.
func (d *Declarations) PlainViews(states []*Relation, exists func(state string) bool) (views []*Relation) {
	own := *d
	own.Relations = nil
	own.addOrders(states, exists)
	for _, r := range states {
		if slices.Contains(d.Parts, r.Name) {
			own.Relations = append(own.Relations, r)
		}
	}
	for _, declared := range d.Relations {
		var r Relation
		switch stored := withName(states, declared.Name); {
		case d.Results[declared.Name] != nil:
			r = *declared
			r.Columns, r.declaredIn = d.Results[declared.Name], &own
			views = append(views, &r)
		case d.OnRead[declared.Name] != nil:
			r = *declared
			r.onRead = d.OnRead[declared.Name]
			r.Columns = r.onRead.columns
			r.declaredIn = &own
			views = append(views, &r)
		case stored != nil:
			r = *stored
		default:
			r = Relation{Name: declared.Name, Unreadable: "is a stream, whose rows are not stored"}
		}
		r.At = declared.At
		own.Relations = append(own.Relations, &r)
	}
	return views
}

// Definition adds to the text of a view's query the column names that its CREATE statement lists.
func (d *Declarations) Definition(name, query string) string {
	query = parse.WithoutComments(query) // some tools put a definition on one line
	view := withName(d.Relations, name)
	if view == nil || len(view.Aliases) == 0 || query == "" {
		return query
	}
	var columns []string
	for _, alias := range view.Aliases {
		columns = append(columns, parse.Identifier(alias))
	}
	return "SELECT * FROM (" + query + ") AS renamed (" + strings.Join(columns, ", ") + ")"
}

// plainView binds a view of PlainViews. Its mistakes are reported at the given offset, where it is read.
func (b *binder) plainView(v *Relation, at int) relation {
	if v.onRead != nil {
		return b.computedOnRead(v, at)
	}
	d, own := v.declaredIn, *v
	own.Columns = nil // they describe the results, which need no conversion
	catalog, outer := b.catalog, b.View
	b.catalog, b.View = d.Relations, v.Name
	var r relation
	b.Within(d.File, d.Locale, d.Types, func() { r = b.named(&own) }, func(m *parse.Error) {
		m.Offset = at
		m.Msg = "in view " + v.Name + ": " + m.Msg
		m.Cause = RelationError{Name: v.Name}
		m.Hint = "a query can read only views over tables and materialized views that call no impure Go function; " +
			"store its rows with CREATE MATERIALIZED VIEW"
	})
	b.catalog, b.View = catalog, outer
	r.columns = slices.Clone(r.columns)
	for i := range r.columns {
		r.columns[i].at = at
	}
	return r
}

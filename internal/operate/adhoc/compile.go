package adhoc

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/compile/lower"
	"github.com/tridentd/tridentd/internal/compile/planner"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/rules"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/bind"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlexpr"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/state"
)

// compiled is a query as a pipeline.
type compiled struct {
	*sqlquery.AdHoc
	columns []state.Column // of the result
	logical *rel.Plan
	catalog catalog.Catalog
	scans   []*scan // as logical.Sources
}

// table is a state or a stream as SQL sees it.
type table struct {
	*query.Table
	*sqlquery.Relation
}

// scan is the source of the rows of a table that a query needs.
type scan struct {
	table
	spans []query.Span // ascending and disjoint
}

// compile returns the pipeline of a SELECT, in which now() is the given time. The limit ends both the compilation
// and the pipeline's expressions.
func compile(text string, readable []*query.Table, now time.Time, limit *scalar.Limit) (*compiled, error) {
	tables := map[string]table{}
	var relations []*sqlquery.Relation
	for _, t := range readable {
		relations = append(relations, relationOf(t))
		tables[t.Schema.Name] = table{t, relations[len(relations)-1]}
	}
	bound, err := bindText(text, relations, namesStream(text, readable), now, limit)
	if err != nil {
		return nil, err
	}
	root, err := planner.Plan(bound.Root, bound.IDs)
	if err != nil {
		return nil, invalid(err, "use fewer subqueries")
	}
	c := &compiled{AdHoc: bound, catalog: catalog.Catalog{Sources: map[string]*catalog.Source{}, Limit: limit}}
	b, written, sources := bind.NewBuilder(), new(rel.Plan), map[string]lower.Table{}
	root, c.scans = withScans(root, tables)
	for i, s := range c.scans {
		if err := s.Check(); err != nil {
			return nil, err
		}
		node, source := s.source(b, sourceName(i))
		written.Sources, sources[node.Source] = append(written.Sources, node), source
		c.catalog.Sources[node.Source] = &catalog.Source{
			Format:    &catalog.Format{Encoding: catalog.BySchema, Schema: catalog.Schema{NewDecoder: s.newDecoder}},
			Connector: plan.Source{ID: node.Source, OnBad: plan.Stop},
		}
	}
	l := lower.New(b, sources)
	for _, p := range l.Query(root, append(slices.Clip(c.Names), make([]string, len(c.Descending))...), "query").Paths {
		exit := rel.Exit{Step: rel.Step{From: p.Node, Label: "query"}, Path: b.NewPath()}
		written.Outputs = append(written.Outputs, &rel.Answer{Exit: exit, Fields: p.Columns})
		c.columns = types.StateColumns(rel.Fields(p.Columns[:len(c.Names)]))
	}
	written.Operators = l.Operators
	c.logical = rules.Optimize(written)
	return c, nil
}

// warnings returns those of the tables that the query reads.
func (c *compiled) warnings() (all []string, _ error) {
	for _, s := range c.scans {
		own, err := s.Warnings()
		if err != nil {
			return nil, err
		}
		all = append(all, own...)
	}
	slices.Sort(all)
	return slices.Compact(all), nil
}

// sourceName returns names that sort as their numbers do.
func sourceName(n int) string { return fmt.Sprintf("scan %05d", n) }

// bindText parses and binds a query. Its error has the first mistakes, with their positions. pruned says that the
// query may read a stream, which lacks the columns that nothing else reads.
func bindText(
	text string, relations []*sqlquery.Relation, pruned bool, now time.Time, limit *scalar.Limit,
) (*sqlquery.AdHoc, error) {
	file, mistakes := parse.Parse("query", []byte(text))
	if len(mistakes) == 0 {
		if len(file.Statements) != 1 || file.Statements[0].Stmt.GetSelectStmt() == nil {
			return nil, invalid(errors.New("a query is one SELECT, and cannot change anything"), "write SELECT columns FROM state")
		}
		b := &sqlexpr.Binder{File: file, Now: &now, Limit: limit}
		if bound := sqlquery.BindAdHoc(b, relations, file.Statements[0].Stmt.GetSelectStmt()); bound != nil {
			return bound, nil
		}
		mistakes = b.Errors()
	}
	const maxMistakes = 5
	var causes, hints []string
	mistakes = mistakes[:min(len(mistakes), maxMistakes)]
	for _, m := range mistakes {
		line, column := file.Position(m.Offset)
		causes = append(causes, fmt.Sprintf("line %d, column %d: %s", line, column, m.Msg))
		if hint := hintFor(m, relations); hint != "" && !slices.Contains(hints, hint) {
			hints = append(hints, hint)
		}
	}
	isNoColumn := func(m *parse.Error) bool { return errors.Is(m.Cause, sqlquery.ErrNoColumn) }
	if len(hints) == 0 && pruned && slices.ContainsFunc(mistakes, isNoColumn) {
		hints = []string{"a stream that a sink or another stream reads has only its key and the fields that those read"}
	}
	return nil, invalid(errors.New(strings.Join(causes, "; ")), strings.Join(hints, "; "))
}

// namesStream reports whether the text of a query contains the name of a stream.
func namesStream(text string, tables []*query.Table) bool {
	return slices.ContainsFunc(tables, func(t *query.Table) bool {
		return t.Stream != nil && strings.Contains(text, t.Schema.Name)
	})
}

// hintFor replaces the binder's hints that only suit a pipeline file.
func hintFor(m *parse.Error, relations []*sqlquery.Relation) string {
	e, unreadable := errors.AsType[sqlquery.UnreadableError](m.Cause)
	private := unreadable && e.Relation.Unreadable == isPrivate
	if !private && !errors.Is(m.Cause, sqlquery.ErrNoRelation) {
		return m.Hint
	}
	var names []string
	for _, r := range relations {
		if r.Unreadable != "" || strings.ContainsRune(r.Name, '.') {
			continue
		}
		names = append(names, r.Name)
		if r.Name != strings.ToLower(r.Name) || strings.ContainsRune(r.Name, '-') {
			names[len(names)-1] = `"` + r.Name + `"`
		}
	}
	slices.Sort(names)
	return "a query can read " + strings.Join(names, ", ")
}

const isPrivate = "is stored in an encoding that SQL cannot read"

// relationOf describes a table to the binder.
func relationOf(t *query.Table) *sqlquery.Relation {
	r := &sqlquery.Relation{Name: t.Schema.Name}
	switch {
	case t.Schema.Kind == "opaque":
		r.Unreadable = isPrivate
	case t.Stream != nil && t.Stream.Unreadable != nil:
		r.Unreadable = "cannot be computed from stored state"
	}
	columns := query.Columns(t.Schema)
	for _, c := range t.SQL {
		if i := slices.IndexFunc(columns, func(s state.Column) bool { return s.Name == c.Name }); i >= 0 {
			declared := sqlfunc.Type{Kind: sqlfunc.Kind(c.Kind), Array: c.Array, Precision: c.Precision, Scale: c.Scale}
			r.Columns = append(r.Columns, sqlquery.Column{Name: c.Name, Type: declared, Stored: storedType(columns[i])})
			if c.PrimaryKey {
				r.Key = append(r.Key, c.Name)
			}
		}
	}
	if t.SQL != nil {
		return r
	}
	for _, c := range columns {
		r.Columns = append(r.Columns, sqlquery.Column{Name: c.Name, Type: sqlfunc.TypeOfColumn(storedType(c)), Stored: storedType(c)})
	}
	return r
}

// storedType returns the type of the column that holds the stored values. A list does not say what its elements are.
func storedType(c state.Column) vec.Type {
	if kind := types.Named(c.Type); kind != vec.Null {
		return vec.Type{Kind: kind}
	}
	return types.Any.Type
}

// withScans returns a planned tree whose tables are named after the scans that it returns. Tables share a scan if they
// need the same rows.
func withScans(root *algebra.Node, tables map[string]table) (_ *algebra.Node, scans []*scan) {
	var visit func(n *algebra.Node, filter *algebra.Node) *algebra.Node
	visit = func(n, filter *algebra.Node) *algebra.Node {
		n = n.On(slices.Clone(n.In)...)
		for i, in := range n.In {
			if n.Op == algebra.Filter {
				n.In[i] = visit(in, n)
			} else {
				n.In[i] = visit(in, new(algebra.Node))
			}
		}
		if n.Op != algebra.Table {
			return n
		}
		s := &scan{table: tables[n.Name], spans: tables[n.Name].spansOf(n, filter.Exprs)}
		i := slices.IndexFunc(scans, s.equal)
		if i < 0 {
			i, scans = len(scans), append(scans, s)
		}
		n.Name = sourceName(i)
		return n
	}
	return visit(root, new(algebra.Node)), scans
}

func (s *scan) equal(o *scan) bool {
	return s.table == o.table && slices.EqualFunc(s.spans, o.spans, func(a, b query.Span) bool {
		return slices.Equal(a.From, b.From) && slices.Equal(a.To, b.To)
	})
}

// source returns the node of a scan. Each column is named after its position in a decoded row, because a name could be
// taken for a property of records.
func (s *scan) source(b *bind.Builder, name string) (*rel.Scan, lower.Table) {
	node := &rel.Scan{Source: name}
	t := lower.Table{Node: node, Columns: map[string]rel.Column{}}
	for i, c := range query.Columns(s.Schema) {
		column := b.NewColumn(types.Field{Name: strconv.Itoa(i), Type: types.Type{Type: storedType(c), Nullable: true}})
		node.Columns, t.Columns[c.Name] = append(node.Columns, rel.SourceColumn{Column: column}), column
	}
	return node, t
}

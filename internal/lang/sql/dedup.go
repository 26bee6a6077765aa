package sql

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/lower"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/decl"
	"github.com/tridentd/tridentd/internal/lang/diag"
	"github.com/tridentd/tridentd/internal/lang/setting"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlfile"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
	"github.com/tridentd/tridentd/internal/op/ttl"
	"github.com/tridentd/tridentd/internal/plan"
)

// The options dedup.* put one operator between a stream and all its queries. They are a setting of the source, like its
// format, so the plans of the queries do not depend on them.

const dedupOption = "dedup"

func dedupField() *setting.Field {
	by := &setting.Field{
		Name: "by", Kind: setting.List, Item: &setting.Field{Kind: setting.FieldRef}, Required: true,
		Doc: "The columns that identify a record.",
	}
	return &setting.Field{
		Name: dedupOption, Kind: setting.Object, Doc: "Keeps the first record of each key.",
		Fields: append([]*setting.Field{by, decl.DedupNullsField()}, decl.TTLFields("")...),
	}
}

// dedup is the deduplication of a stream.
type dedup struct {
	table    *sqlfile.Table
	key      []sqlquery.Column
	ttl      *plan.TTL
	nulls    plan.NullRule
	operator *rel.Dedup
}

// readDedup checks the options of a table. It returns nil if it has none.
func (s *script) readDedup(t *sqlfile.Table) *dedup {
	n := s.binder.Decl.Settings.Get("sources").Get(t.Name).Get(dedupOption)
	if n.Get("by") == nil {
		return nil
	}
	d := &dedup{table: t, ttl: decl.TTLOf(n).Check(s.Reporter), nulls: decl.NullRuleOf(n)}
	switch {
	case t.Changes():
		s.Add(n.KeyAt, "remove the option, or the PRIMARY KEY",
			"dedup is for append-only streams, and the rows of %s can change", t.Name)
	case d.ttl.ByEventTime() && t.Time == "":
		s.Add(n.Get("ttl").KeyAt, "add event_time = 'column', or dedup.ttl_by = 'batch'",
			"dedup.ttl counts event time, and %s has none", t.Name)
	}
	var names []string
	for _, c := range t.Columns {
		names = append(names, c.Name)
	}
	listed := n.Get("by").List
	for at, name := range listed {
		i := slices.Index(names, name.Text)
		if i < 0 {
			s.Add(name.At, diag.Nearest(name.Text, names), "the records of %s have no column %s", t.Name, name.Text)
		} else if err := sqlfunc.CheckComparable(t.Columns[i].Type); err != nil {
			s.Add(name.At, "declare it as text", "dedup cannot compare values of type %s", t.Columns[i].Type)
		} else if !s.binder.ListedTwice(listed, at) {
			d.key = append(d.key, t.Columns[i])
		}
	}
	slices.SortFunc(d.key, func(a, b sqlquery.Column) int { return strings.Compare(a.Name, b.Name) })
	return d
}

// deduplicated returns the rows that the queries get of a table.
func (s *script) deduplicated(t *sqlfile.Table, records lower.Table) lower.Table {
	d := s.readDedup(t)
	if d == nil || s.Failed() || !s.isRead(t) {
		return records
	}
	s.dedups = append(s.dedups, d)
	if !s.binder.Decl.Source(t.Name).FailsViews { // under that policy, a value concerns only the views that read it
		records.Node = d.rejectUnfit(s.binder.Builder, records, s.readColumns(t))
	}
	return d.build(s.binder.Builder, records)
}

// readColumns names the columns of a table that the plans of the maintained queries need.
func (s *script) readColumns(t *sqlfile.Table) []string {
	var roots []*algebra.Node
	for _, q := range s.queries {
		if q.root != nil {
			roots = append(roots, q.root)
		}
	}
	return algebra.NeededColumns(roots...)[t.Name]
}

// rejectUnfit adds a step that rejects each record for which one of the read columns cannot hold its value, or cannot be
// computed. The queries would find that only after the operator has stored the record's key, and the corrected record
// would then be a duplicate.
func (d *dedup) rejectUnfit(b lower.Builder, records lower.Table, read []string) rel.Node {
	step := &rel.Project{Step: rel.Step{From: records.Node, Label: d.label()}}
	for _, c := range slices.Concat(d.table.Columns, d.table.ComputedColumns) {
		if !slices.Contains(read, c.Name) || c.Name == d.table.Time { // the source has converted its time
			continue
		}
		if e := d.valueOf(c, records); e.Op != scalar.Column {
			step.Exprs = append(step.Exprs, e)
			step.Into = append(step.Into, b.NewColumn(types.Field{Type: e.Type}))
		}
	}
	if len(step.Exprs) == 0 {
		return records.Node
	}
	return step
}

// valueOf returns the expression by which the queries get the value of a column from a record.
func (d *dedup) valueOf(c sqlquery.Column, records lower.Table) *scalar.Expr {
	decoded := func(column string) algebra.ID { return records.Columns[column].ID }
	if c.IsGenerated() {
		return c.Generated.OfRecord(decoded)
	}
	return sqlquery.Checked(d.table.Relation, c, decoded(c.Name))
}

// isRead reports whether a maintained query reads a table.
func (s *script) isRead(t *sqlfile.Table) bool {
	search := &algebra.Search{Matches: func(n *algebra.Node) bool { return n.Op == algebra.Table && n.Name == t.Name }}
	return slices.ContainsFunc(s.queries, func(q *query) bool { return q.root != nil && search.Finds(q.root) })
}

// build sets the operator, and returns its results. It carries all columns, of which a rule prunes the unused ones.
func (d *dedup) build(b lower.Builder, records lower.Table) lower.Table {
	digest := sha256.Sum256([]byte(d.table.Name + "\x00" + d.storedText()))
	name := fmt.Sprintf("%s.%x", dedupOption, digest[:8])
	in := &rel.Input{Exit: rel.Exit{Step: rel.Step{From: records.Node, Label: d.label()}, Path: b.NewPath()}}
	x := rel.Exchange{Name: name, Stream: d.table.Name, State: &rel.State{Name: name, TTL: d.ttl}, Inputs: []*rel.Input{in}}
	x.NullKeys = plan.NullKeys{Rule: d.nulls, Occur: !slices.ContainsFunc(d.key, d.isRequired)}
	for _, c := range d.key {
		key := records.Columns[c.Name]
		value := sqlfunc.Value{X: sqlquery.Converted(c, key.ID), Type: c.Type}
		if e := sqlfunc.EqualityKey(value); e.Op != scalar.Column {
			key = b.NewColumn(types.Field{Type: e.Type})
			in.From = &rel.Project{Step: in.Step, Exprs: []*scalar.Expr{e}, Into: []rel.Column{key}}
		}
		in.Key = append(in.Key, key.ID)
		x.Key = append(x.Key, types.Field{Name: c.Name, Type: key.Type})
	}
	d.operator = &rel.Dedup{Shuffle: rel.Shuffle{Exchange: x}, OfSource: true}
	carry := func(from rel.Column) rel.Column {
		to := b.NewColumn(from.Field)
		in.Fields = append(in.Fields, from.ID)
		d.operator.Fields = append(d.operator.Fields, rel.CarriedField{Column: to, OnSide: from.Name})
		return to
	}
	rows := lower.Table{Node: d.operator, Columns: map[string]rel.Column{}}
	for _, c := range d.table.Columns {
		rows.Columns[c.Name] = carry(records.Columns[c.Name])
	}
	if records.Time.ID != 0 {
		rows.Time = carry(records.Time)
	}
	return rows
}

// isRequired reports whether a record without a value in a column is rejected.
func (d *dedup) isRequired(c sqlquery.Column) bool { return c.NotNull || c.Name == d.table.Time }

func (d *dedup) label() string { return "table " + d.table.Name }

// storedText describes what the stored keys mean. It is part of the state's name, so other keys never meet them.
func (d *dedup) storedText() string {
	var columns []string
	for _, c := range d.key {
		columns = append(columns, c.Name+" "+withoutLimits(c.Type))
	}
	return "by " + strings.Join(columns, ", ")
}

// text describes all options, for plan text.
func (d *dedup) text() string {
	if d.ttl == nil {
		return d.storedText()
	}
	return d.storedText() + "; " + d.ttl.String()
}

// dedupLines describes the deduplications, for plan text and for people.
func (s *script) dedupLines() (all []string) {
	for _, d := range s.dedups {
		all = append(all, d.label()+": dedup "+d.text())
	}
	return all
}

// completeDedups makes keys expire by the times of the records, so that a backlog gives the results of live input. It
// also adds the options to the definitions of their sources, so that an edit of them can be accepted.
func (s *script) completeDedups(pl *plan.Plan) {
	def := pl.Definition
	for _, d := range s.dedups {
		pl.Exchanges, _ = ttl.ExpireByRows(pl.Exchanges, []string{d.operator.State.Name})
		source := &def.Sources[slices.IndexFunc(def.Sources, func(p plan.Part) bool { return p.Name == d.table.Name })]
		source.Settings = append(source.Settings, plan.Setting{Name: dedupOption, Value: d.text() + d.nulls.Mark()})
		state := def.State(d.operator.State.Name)
		state.Paths = waysFrom([]string{d.table.Name}, "dedup "+d.storedText())
		state.NeedsAllInput = false
	}
}

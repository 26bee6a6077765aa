package sql

import (
	"maps"
	"slices"

	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/lang/setting"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlexpr"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlfile"
	"github.com/tridentd/tridentd/internal/plan"
)

// completeOption sets receiver.Assumptions.Complete.
const completeOption = "complete"

// completeTables names the tables that do not turn completeOption off.
func (s *script) completeTables(settings *setting.Node) (names []string) {
	for _, t := range s.content.Tables {
		if option := postgresOption(settings, t.Name, completeOption); option == nil || option.Bool {
			names = append(names, t.Name)
		}
	}
	return names
}

// assumers has the labels of the queries that make each assumption.
type assumers map[sqlexpr.Assumption][]string

// describeAssumptions gives some tables what the queries assume of them, so that their source can check it.
func (s *script) describeAssumptions(sources []*plan.Received) {
	all := assumers{}
	for _, name := range slices.Sorted(maps.Keys(s.content.Definitions)) {
		label := s.labelOf(name)
		for _, a := range s.content.Definitions[name].Bound.Assumptions {
			all[a] = append(all[a], label)
		}
	}
	read := algebra.ReadColumns(slices.Concat(s.maintainedTrees(), s.content.PlainTrees)...)
	namesakes := s.namesakes()
	for _, source := range sources {
		t := &source.Table
		t.Namesakes = namesakes
		t.Complete = slices.Contains(s.complete, t.Source)
		t.ReadWhole = all[sqlexpr.Assumption{Kind: sqlexpr.AllColumns, Of: t.Source}]
		t.QueriesChooseChildren = true
		if !t.IgnoresChildren {
			t.ReadWithChildren = all[sqlexpr.Assumption{Kind: sqlexpr.NoChildren, Of: t.Source}]
		}
		t.ReadInOrder = all[sqlexpr.Assumption{Kind: sqlexpr.SameOrder, Of: t.Source}]
		t.ReadByPosition = all[sqlexpr.Assumption{Kind: sqlexpr.SamePositions, Of: t.Source}]
		t.Order = s.declaredOrder(t.Source)
		t.ReadColumns = read[t.Source]
		t.Composites = map[string]*receiver.Composite{}
		for _, c := range s.table(t.Source).Columns {
			var readers assumers
			if slices.Contains(read[t.Source], c.Name) {
				readers = all
			}
			t.Composites[c.Name] = s.describeComposite(c.Type, readers, map[string]*receiver.Composite{})
		}
	}
}

// declaredOrder names the columns of a table as queries see them, including the generated ones.
func (s *script) declaredOrder(table string) (names []string) {
	for _, r := range s.content.Declarations.Relations {
		if r.Name != table {
			continue
		}
		for _, c := range r.Columns {
			names = append(names, c.Name)
		}
	}
	return names
}

// describeComposite returns nil unless a type, or that of its elements, has declared fields. described has the results
// so far by name, because a file can declare a type that contains itself.
func (s *script) describeComposite(t sqltype.Type, all assumers, described map[string]*receiver.Composite) *receiver.Composite {
	declared := s.content.Declarations.Types.Composite(t.Elem())
	if declared == nil {
		return nil
	}
	name := t.Elem().Name()
	if known := described[name]; known != nil {
		return known
	}
	c := &receiver.Composite{Name: name, FieldsRead: all[sqlexpr.Assumption{Kind: sqlexpr.SameFields, Of: name}] != nil}
	described[name] = c
	for _, f := range declared.Fields {
		inner := s.describeComposite(f.Type, all, described)
		c.Fields = append(c.Fields, receiver.Field{Name: f.Name, Type: f.Type, Composite: inner})
	}
	return c
}

// labelOf is query.label for the name of any view or sink.
func (s *script) labelOf(name string) string {
	if slices.ContainsFunc(s.content.Sinks, func(q *sqlfile.Query) bool { return q.Name == name }) {
		return "sink " + name
	}
	return "view " + name
}

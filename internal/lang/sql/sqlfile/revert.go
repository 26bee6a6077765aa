package sqlfile

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/plan"
)

// An import can be applied in parts, so that a view whose fill is slow delays no other.

func parseImport(i *plan.Import) []*mergedStatement {
	file, _ := parse.Script("", []byte(i.Statements)) // they were valid when they were imported
	return statementsOf(file)
}

// ViewInputs implements plan.FollowedViews.Inputs.
func ViewInputs(i *plan.Import) map[string][]string {
	inputs := map[string][]string{}
	for _, s := range summarize(i.Statements) { // each follows those that it reads
		if s.subject.kind != aRelation || s.isTable {
			continue
		}
		all := slices.Clone(s.reads)
		for _, name := range s.reads {
			all = append(all, inputs[name]...)
		}
		slices.Sort(all)
		inputs[s.subject.name] = slices.Compact(all)
	}
	return inputs
}

// RevertViews implements plan.FollowedViews.Revert.
func RevertViews(have, found *plan.Import, views []string) (statements string, ok bool) {
	var inputs []string
	inputsOf := ViewInputs(have)
	for _, name := range views {
		inputs = append(inputs, inputsOf[name]...)
	}
	later := parseImport(found)
	for _, old := range parseImport(have) {
		name := old.subject.name
		at := slices.IndexFunc(later, func(s *mergedStatement) bool { return s.subject == old.subject })
		isRepeated := func(s *mergedStatement) bool { return s.text == old.text }
		switch {
		case old.subject.kind != aRelation: // a function or a type, which the views may use
			if !slices.ContainsFunc(later, isRepeated) {
				return "", false
			}
		case at >= 0 && slices.Contains(views, name):
			later[at] = old
		case !slices.Contains(inputs, name) || have.Relations[name] == found.Relations[name]:
		case at < 0 || !keepsColumnNames(old, later[at]):
			return "", false
		}
	}
	var text strings.Builder
	for _, s := range later {
		text.WriteString(s.text + "\n;\n")
	}
	return text.String(), true
}

// keepsColumnNames reports whether two statements declare a table, and the second begins with the columns of the first.
func keepsColumnNames(was, is *mergedStatement) bool {
	namesOf := func(s *mergedStatement) (names []string) {
		for _, element := range s.node.GetCreateStmt().GetTableElts() {
			if column := element.GetColumnDef(); column != nil {
				names = append(names, column.Colname)
			}
		}
		return names
	}
	old, now := namesOf(was), namesOf(is)
	return len(old) > 0 && len(old) <= len(now) && slices.Equal(old, now[:len(old)])
}

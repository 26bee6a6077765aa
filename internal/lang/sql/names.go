package sql

import (
	"slices"

	"github.com/tridentd/tridentd/internal/lang/sql/sqlfile"
	"github.com/tridentd/tridentd/internal/plan"
)

// checkReservedNames refuses the names that a plan could not distinguish from those of its own parts. checkStateNames
// does the same for states, once the operators are known.
func (s *script) checkReservedNames() {
	for _, t := range s.content.Tables {
		operator := t.Name + tableStream
		i := slices.IndexFunc(s.content.Views, func(v *sqlfile.Query) bool { return v.Name == operator })
		if i >= 0 && t.Changes() {
			s.Add(s.pos(s.content.Views[i].At), "declare one of them under another name",
				"%s is also the name of an operator that %s needs", operator, t.Name)
		}
	}
}

// checkConstantInput refuses a table that has the name of the input of q, a query that reads no table.
func (s *script) checkConstantInput(q *query) {
	for _, t := range s.content.Tables {
		if t.Name == plan.ConstantRows {
			s.Add(s.pos(t.At), "declare the table under another name",
				"%s is also the name of the input of %s, which reads no table", t.Name, q.label())
		}
	}
}

package sql

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/plan"
)

// indexOf returns the index from which a join reads its shared side.
func (s *script) indexOf(j *rel.Join) rel.Operator {
	return s.operators[slices.IndexFunc(s.shared, func(x plan.JoinIndex) bool { return x.State == j.Shared.Index })]
}

// sharedText returns the plan text of the indexes that joins share.
func (s *script) sharedText() string {
	var text strings.Builder
	for _, x := range s.shared {
		fmt.Fprintf(&text, "%s: fields %q, retired %d", x.State, x.Fields, x.Retired)
		for _, r := range x.Readers {
			fmt.Fprintf(&text, ", side %d of %q", r.Side, r.Join)
		}
		text.WriteString("\n")
	}
	return text.String()
}

// sharedLines describes those indexes for people.
func (s *script) sharedLines() (all []string) {
	for i, x := range s.shared {
		all = append(all, fmt.Sprintf("%s for %s  [state %s]", s.roleOf(s.operators[i]), phrase.And(x.Joins()), x.State))
	}
	return all
}

// sharingText marks the joins that share a side among an operator and those before it. A join is rebuilt when it begins or
// ceases to share, and this text makes the operators after it follow. They would otherwise need a copy of their input.
func sharingText(operators []rel.Operator) string {
	var marks []byte
	for _, op := range operators {
		switch j, joins := op.(*rel.Join); {
		case !joins:
		case j.Shared == nil:
			marks = append(marks, '-')
		default:
			marks = append(marks, 's')
		}
	}
	if !slices.Contains(marks, 's') {
		return ""
	}
	return " sharing " + string(marks)
}

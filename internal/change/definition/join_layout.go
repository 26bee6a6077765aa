package definition

import (
	"context"
	"slices"

	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
)

// joinLayout returns where the store's joins keep their rows. A join that serves only the rebuilt views and sinks may
// begin to share its input.
func (c *Change) joinLayout(rebuilt []string) plan.JoinLayout {
	private := PrivateOperators(&c.Was)
	if len(rebuilt) > 0 {
		stays := func(query string) bool { return !slices.Contains(rebuilt, query) }
		private = slices.DeleteFunc(private, func(name string) bool {
			return !slices.ContainsFunc(plandiff.RebuildNames(&c.Was, &c.Was, []string{name}), stays)
		})
	}
	return plan.JoinLayout{Indexes: c.Was.JoinIndexes, Private: private}
}

// PrivateOperators names the operators of a definition's queries that read no shared index.
func PrivateOperators(d *plan.Definition) (names []string) {
	for _, s := range d.States {
		if name := s.Schema.Name; d.Roles.Is(name, plan.RoleOperator) && d.IndexOfJoin(name) == nil {
			names = append(names, name)
		}
	}
	return names
}

// WithStoredJoinIndexes recompiles p so that it can use the store's shared join indexes without a fill. Only the joins
// for which an index was written read it, and all other joins keep their own rows.
func WithStoredJoinIndexes(ctx context.Context, db Reader, p *plan.Plan) (*plan.Plan, error) {
	is := Of(p)
	was, _, err := Stored(ctx, db, is)
	if err != nil {
		return nil, err
	}
	is.JoinIndexes = was.JoinIndexes
	choices := p.Choices
	choices.Joins = plan.JoinLayout{Indexes: was.JoinIndexes, Private: PrivateOperators(&is)}
	return p.Compile(choices)
}

package definition

import (
	"cmp"
	"context"
	"slices"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/internal/plan"
)

// recordKeysOn recompiles p so that a table rejects tombstones if it has read earlier records without checking their
// keys. Each rejection says how to migrate. See plan.CheckedKeys.
func recordKeysOn(ctx context.Context, db Reader, p *plan.Plan, _ hclog.Logger) (*plan.Plan, error) {
	return keepingUncheckedKeys(ctx, db, p, new(Draft))
}

// keepingUncheckedKeys implements keeping.unlessFilled. A table that has read records without checking their keys keeps
// rejecting tombstones, unless it is computed from the input.
func keepingUncheckedKeys(ctx context.Context, db Reader, p *plan.Plan, d *Draft) (*plan.Plan, error) {
	if p.Definition == nil || !slices.ContainsFunc(p.Definition.Sources, plan.ChecksKeys) {
		return p, nil
	}
	head, err := db.Store().Load(ctx)
	if err != nil || head.Txid == 0 && len(head.Recorded) == 0 {
		return p, err
	}
	was, _, err := Stored(ctx, db, plan.Definition{})
	if err != nil {
		return nil, err
	}
	choices := p.Choices
	for _, is := range p.Definition.Sources {
		old, feeds := stored{definition: was}.Source(cmp.Or(d.OldSources[is.Name], is.Name))
		if feeds && plan.ChecksKeys(is) && !plan.ChecksKeys(old) && !slices.Contains(d.Replayed, is.Name) {
			choices.Outdated = append(slices.Clip(choices.Outdated), plan.UncheckedKeys(is.Name))
		}
	}
	return p.Compile(choices)
}

// RebuiltWithTombstones returns the states that must be rebuilt when those in filled are computed from the input. A
// table that now treats old tombstones differently gets different rows, so every state downstream of it must be rebuilt
// too.
func (c *Change) RebuiltWithTombstones(filled []string) []string {
	var sources []string
	for _, is := range c.Is.Sources {
		old, feeds := stored{definition: c.Was}.Source(is.Name)
		mayDiffer := plan.ChecksKeys(is) && !plan.ChecksKeys(old) || is.Setting(plan.DeclaredKeys) != ""
		if feeds && mayDiffer && slices.Contains(filled, is.Name) {
			sources = append(sources, plan.OutdatedSource(is.Name))
		}
	}
	if sources == nil {
		return nil
	}
	return withDownstream(c.Is, &c.Was, sources)
}

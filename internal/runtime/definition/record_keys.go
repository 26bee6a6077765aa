package definition

import (
	"slices"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/internal/plan"
)

// recordKeysOn recompiles p so that a table rejects tombstones if it has read earlier records without checking their
// keys. Each rejection says how to migrate. See plan.CheckedKeys.
func recordKeysOn(f *Facts, p *plan.Plan, _ hclog.Logger) (*plan.Plan, error) {
	return keepingUncheckedKeys(f, p, noMigration)
}

// keepingUncheckedKeys implements keeping.unlessFilled. A table that has read records without checking their keys keeps
// rejecting tombstones, unless it is computed from the input.
func keepingUncheckedKeys(f *Facts, p *plan.Plan, d *Draft) (*plan.Plan, error) {
	if p.Definition == nil || !f.hasRun() || !slices.ContainsFunc(p.Definition.Sources, plan.ChecksKeys) {
		return p, nil
	}
	was := f.Definition(plan.Definition{})
	var outdated []string
	for _, is := range p.Definition.Sources {
		old, feeds := d.storedSource(&was, is.Name)
		if feeds && plan.ChecksKeys(is) && !plan.ChecksKeys(old) && !slices.Contains(d.Replayed, is.Name) {
			outdated = append(outdated, plan.UncheckedKeys(is.Name))
		}
	}
	return keepOutdated(p, outdated)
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

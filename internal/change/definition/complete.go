package definition

import (
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
)

// markComplete sets plan.Definition.Complete and KeyedSinks for a pipeline in YAML or Go. It leaves out the private rows
// of the operators before a state or a sink, which follow the decision about those.
func markComplete(d *plan.Definition, p *plan.Plan) {
	var inputs, upserted []string
	for _, s := range d.States {
		isOwn := func(name string) bool { return d.Roles.Owner(name) == d.Roles.Owner(s.Schema.Name) }
		inputs = append(inputs, slices.DeleteFunc(slices.Concat(s.Joins, d.Reads[s.Schema.Name]), isOwn)...)
	}
	for _, s := range p.Sinks {
		inputs = append(inputs, p.Report.SinkStates[s.Name]...)
		if traits := p.SinkTraits[s.Name]; traits.Rows != "" {
			upserted = append(upserted, traits.Rows)
		} else if len(traits.TableKey) > 0 {
			d.KeyedSinks = append(d.KeyedSinks, s.Name)
		}
	}
	for _, s := range d.States {
		name := s.Schema.Name
		if d.Roles.IsCompanion(name) {
			continue
		}
		hasResults := d.Roles.Is(name, plan.RoleNamed) && s.Schema.Kind != "opaque"
		isLast := !d.Roles.Is(name, plan.RoleSink) && !slices.Contains(inputs, name)
		if hasResults || isLast || slices.Contains(upserted, name) {
			d.Complete = append(d.Complete, name)
		}
	}
}

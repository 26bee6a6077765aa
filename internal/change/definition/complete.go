package definition

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/plan"
)

// markComplete sets plan.Definition.Complete and KeyedSinks for a pipeline in YAML or Go. It leaves out the private rows
// of the operators before a state or a sink. They follow the decision about those, or are among SinksOfOperators.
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
			d.KeyedSinks = append(slices.Clip(d.KeyedSinks), s.Name)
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

// keyedTables returns plan.Definition.KeyedTables.
func keyedTables(p *plan.Plan) map[string]string {
	tables := map[string]string{}
	for _, s := range p.Sinks {
		if traits := p.SinkTraits[s.Name]; traits.Table != "" && len(traits.TableKey) > 0 {
			tables[s.Name] = relname.Canonical(traits.Table)
		}
	}
	return tables
}

// markSinksOfOperators sets plan.Definition.SinksOfOperators. It follows markComplete.
func markSinksOfOperators(d *plan.Definition, p *plan.Plan) {
	isDecided := d.Lineage(d.Complete)
	var operators []string
	for _, e := range p.Exchanges {
		if e.Process() == nil || e.HarmOfGap() == "" {
			continue
		}
		name := e.OwnState().Schema.Name
		if d.State(name) != nil && !isDecided[name] && !d.Roles.IsCompanion(name) && !d.Roles.Is(name, plan.RoleSink) {
			operators = append(operators, name)
		}
	}
	if len(operators) == 0 {
		return
	}
	d.SinksOfOperators = map[string][]string{}
	for _, s := range p.Sinks {
		isRead := d.Lineage(p.Report.SinkStates[s.Name])
		for _, name := range operators {
			if isRead[name] {
				d.SinksOfOperators[name] = append(d.SinksOfOperators[name], s.Name)
			}
		}
	}
}

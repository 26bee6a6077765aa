package yaml

import (
	"cmp"
	"slices"

	"github.com/tridentd/tridentd/internal/op/cdc"
	"github.com/tridentd/tridentd/internal/plan"
)

// definition describes the pipeline by its parts: what text says as a whole.
func (p *Pipeline) definition(computed description) *plan.Definition {
	d := &plan.Definition{Flows: p.flows()}
	for _, s := range p.m.sources {
		part := plan.Part{Name: s.name, Settings: []plan.Setting{
			{Name: "input", Value: s.input.describe, Items: s.input.inputs},
			{Name: "decode", Value: s.decode.text()},
			{Name: "on_bad_record", Value: s.onBad.String(), Policy: true},
		}}
		if s.onBad == plan.DeadLetter || computed.policies.Dead() {
			part.Settings = append(part.Settings, plan.Setting{Name: "dead_letters", Value: p.m.dead.limit.Definition(), Policy: true})
		}
		zoned := func(t typeDecl) bool { return t.time != nil && t.time.Zone != nil }
		if s.decode.changes != nil && !s.decode.ignoresZones && slices.ContainsFunc(s.decode.types, zoned) {
			part.Settings = append(part.Settings, cdc.ZoneSetting)
		}
		if s.decode.skipTombstones {
			part.Settings = append(part.Settings, plan.Setting{Name: "tombstones", Value: "skip", Policy: true})
		}
		if t := s.time; t != nil {
			part.Settings = append(part.Settings,
				plan.Setting{Name: "time", Value: s.timeField.text},
				plan.Setting{Name: "lateness", Value: t.Lateness.String(), Policy: true},
				plan.Setting{Name: "idle", Value: cmp.Or(t.Idle, plan.DefaultIdle).String(), Policy: true},
				plan.Setting{Name: "future", Value: cmp.Or(t.Future, plan.DefaultFuture).String(), Policy: true})
		}
		d.Sources = append(d.Sources, part)
	}
	for _, s := range p.m.statics {
		d.Tables = append(d.Tables, plan.Part{Name: s.name, Settings: []plan.Setting{
			{Name: "input", Value: s.input.describe},
			{Name: "decode", Value: s.decode.text()},
			{Name: "key", Value: s.key.text},
		}})
	}
	p.computation.Define(d)
	return d
}

// flows describes the sinks.
func (p *Pipeline) flows() []plan.Flow {
	var all []plan.Flow
	for _, s := range p.m.sinks {
		all = append(all, plan.Flow{Name: "sink " + s.name, Text: s.text()})
	}
	if p.m.dead != nil {
		all = append(all, plan.Flow{Name: "dead letters", Text: p.m.dead.sink.describe})
	}
	return all
}

package pipeline

import (
	"cmp"
	"slices"

	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/internal/lang/decl"
	"github.com/tridentd/tridentd/internal/op/cdc"
	"github.com/tridentd/tridentd/internal/plan"
)

// definition returns a structured description of everything that decides the results. Pipeline.text describes the same
// things in one string, which shows only whether two pipelines differ. Their definitions also show which parts differ.
func (p *Pipeline) definition(computed Description) *plan.Definition {
	d := &plan.Definition{Flows: p.flows(), RecordVersions: p.recordVersions(), Roles: plan.Roles{}}
	for _, s := range p.Decl.Sources {
		part := plan.Part{Name: s.Name, Settings: []plan.Setting{
			{Name: "input", Value: s.Input.Describe, Items: s.Input.Inputs},
			{Name: "decode", Value: s.Decode.Text()},
			{Name: "on_bad_record", Value: s.Policy(), Policy: true},
		}}
		if s.OnBad == plan.DeadLetter || computed.Policies.Dead() {
			part.Settings = append(part.Settings, plan.Setting{
				Name: "dead_letters", Value: p.Decl.Dead.Limit.Definition(), Policy: true,
			})
		}
		zoned := func(t decl.Type) bool { return t.Time != nil && t.Time.Zone != nil }
		if s.Decode.Changes != nil && slices.ContainsFunc(s.Decode.Types, zoned) {
			part.Settings = append(part.Settings, cdc.ZoneSetting)
		}
		if nulls := string(s.Decode.NullRule); nulls != "" && s.Decode.InSQL {
			part.Settings = append(part.Settings, plan.Setting{Name: plan.NullsSetting, Value: nulls, Optional: true})
		}
		if s.Decode.StatesDecimalPoint() {
			part.Settings = append(part.Settings, plan.Setting{Name: "decimal", Value: "point", Policy: true})
		}
		if s.Decode.SkipTombstones {
			part.Settings = append(part.Settings, plan.Setting{Name: "tombstones", Value: "skip", Policy: true})
		}
		if t := s.Time; t != nil {
			part.Settings = append(part.Settings,
				plan.Setting{Name: "time", Value: s.TimeText() + Versions(s.TimeExpr)},
				plan.Setting{Name: "lateness", Value: t.Lateness.String(), Policy: true},
				plan.Setting{Name: "idle", Value: cmp.Or(t.Idle, plan.DefaultIdle).String(), Policy: true},
				plan.Setting{Name: "future", Value: cmp.Or(t.Future, plan.DefaultFuture).String(), Policy: true})
			if t.Advances {
				part.Settings = append(part.Settings, plan.Setting{Name: "on_idle", Value: "advance", Policy: true})
			}
		}
		d.Sources = append(d.Sources, part)
	}
	for _, s := range p.Decl.Statics {
		d.Tables = append(d.Tables, plan.Part{Name: s.Name, Settings: []plan.Setting{
			{Name: "input", Value: s.Input.Describe},
			{Name: "decode", Value: s.Decode.Text()},
			{Name: "key", Value: s.Key.Text},
		}})
	}
	d.SinkForms = map[string]sinkport.Form{}
	d.ShadowedColumns = map[string][]string{}
	for _, s := range p.Decl.Sinks {
		d.SinkForms[s.Name] = s.Form()
		d.ShadowedColumns[s.Name] = s.ShadowedColumns()
	}
	d.Reads = p.Binder.reads()
	p.Computation.Define(d)
	return d
}

// flows describes the sinks.
func (p *Pipeline) flows() []plan.Flow {
	var all []plan.Flow
	for _, s := range p.Decl.Sinks {
		all = append(all, plan.Flow{Name: plan.SinkFlow(s.Name), Text: s.Text() + Versions(s.Key, s.Remove)})
	}
	if p.Decl.Dead != nil {
		all = append(all, plan.Flow{Name: "dead letters", Text: p.Decl.Dead.Sink.Describe})
	}
	return all
}

// recordVersions returns plan.Definition.RecordVersions. A sink whose functions have no version gets an empty entry, so
// that their first version is a change.
func (p *Pipeline) recordVersions() map[string]plan.RecordVersions {
	all := map[string]plan.RecordVersions{}
	for _, s := range p.Decl.Sinks {
		if exprs := s.Record.Exprs(); len(calledBy(exprs...)) > 0 {
			all[plan.SinkFlow(s.Name)] = plan.RecordVersions{All: Versions(exprs...), Topic: Versions(s.Record.Topic)}
		}
	}
	return all
}

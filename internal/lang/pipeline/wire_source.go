package pipeline

import (
	"context"
	"fmt"

	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/posting"
	"github.com/tridentd/tridentd/internal/format/debezium"
	"github.com/tridentd/tridentd/internal/lang/decl"
	"github.com/tridentd/tridentd/internal/op/cdc"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// watchColumns makes the plan stop if a column disappears from the change events of a source.
func (p *Pipeline) watchColumns(pl *plan.Plan, remedy string) {
	sources := map[string]cdc.ChangeSource{}
	for _, s := range p.Decl.Sources {
		if o := s.Decode.Changes; o != nil {
			sources[s.Name] = cdc.ChangeSource{
				Renamed: o.Renamed, Snapshots: o.Snapshots, Flattened: o.Flattened,
				Remedy: func(column string) string { return fmt.Sprintf(remedy, column, s.Name) },
			}
		}
	}
	cdc.WatchColumns(pl, sources)
}

// wireSource builds the plan.Source for a declared source. The compiler adds its tasks later.
func (p *Pipeline) wireSource(s *decl.Source) plan.Source {
	src := p.planSource(s.Name, s.Input, s.Decode.Framing())
	src.OnBad = s.OnBad
	src.Time = s.Time
	src.LoadFirst = s.LoadsFirst()
	src.Partitioned = s.Partitioned()
	src.ReadsFiles = s.ReadsFiles() || s.TakesPosts()
	src.OptionalColumns = s.Settings.Get("optional_columns").Texts()
	src.Received = receivedOf(s)
	src.Check = s.Decode.CheckRegistries(src.Check)
	if s.Decode.Changes != nil {
		src.Check = doctor.Then(src.Check, debezium.Limits{})
	}
	return src
}

// planSource builds a plan.Source from a connector, including the optional interfaces that the connector implements.
func (p *Pipeline) planSource(id string, in decl.Input, framing emitter.Framing) plan.Source {
	out := plan.Source{ID: id, Framing: framing, Mirrored: in.Mirrored, Check: p.checkOf(in.Source)}
	out.Open = func(env plan.Env) (emitter.Emitter, error) { return in.Source.Open(id, framing, p.inDir(env)) }
	if s, ok := in.Source.(decl.MirroredSource); ok && len(in.Mirrored) > 0 {
		out.Mirror = func(env plan.Env) (txstate.Mirror, error) { return s.Mirror(p.Decl.Name, id, p.inDir(env)) }
	}
	if s, ok := in.Source.(exportedSource); ok {
		out.Exporter = func(env plan.Env, group string) (txstate.Mirror, error) {
			return s.Exporter(p.Decl.Name, id, group, p.inDir(env))
		}
	}
	if s, ok := in.Source.(emitter.Surveyed); ok {
		out.Survey = func(ctx context.Context, env plan.Env, q emitter.SurveyQuery) ([]emitter.Survey, error) {
			return s.Survey(ctx, id, framing, p.inDir(env), q)
		}
	}
	out.Posted = posting.SettingsOf(in.Source)
	if s, ok := in.Source.(emitter.Finite); ok {
		out.IsFinite = s.IsFinite()
	}
	if s, ok := in.Source.(emitter.Resending); ok {
		out.Resend = func(ctx context.Context, env plan.Env, records []emitter.Resent) (int, error) {
			return s.Resend(ctx, p.inDir(env), records)
		}
	}
	return out
}

// inDir makes a connector resolve relative paths against the directory of the pipeline file.
func (p *Pipeline) inDir(env plan.Env) plan.Env {
	env.Dir = p.Decl.Dir
	return env
}

// checkOf returns the doctor check of a connector, or nil if it has none.
func (p *Pipeline) checkOf(v any) func(context.Context, doctor.Env) []doctor.Finding {
	ch, ok := v.(doctor.Checker)
	if !ok {
		return nil
	}
	return func(ctx context.Context, env doctor.Env) []doctor.Finding {
		env.Dir = p.Decl.Dir
		return ch.Check(ctx, env)
	}
}

// exportedSource has the method that engine.ExportedSource adds to a source.
type exportedSource interface {
	Exporter(pipeline, id, place string, env emitter.Env) (txstate.Mirror, error)
}

// planTransactions makes batches end between the database's transactions, for the sources that have the setting
// transactions.
func (p *Pipeline) planTransactions(pl *plan.Plan) {
	sources := map[string]*debezium.Transactions{}
	for _, s := range p.Decl.Sources {
		sources[s.Name] = s.Decode.Transactions()
	}
	cdc.InstallTransactions(pl, sources)
}

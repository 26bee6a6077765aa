package yaml

import (
	"context"

	"github.com/tridentd/tridentd/connector"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/emitter/kafka"
	"github.com/tridentd/tridentd/internal/format/debezium"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// sourceInput is the connector of a source or of a static table.
type sourceInput struct {
	source   emitter.Source
	describe string
	inputs   []string      // topics or files, as in describe
	mirrored []string      // what the source's mirror writes; nil if it has none
	kafka    *kafka.Config // nil for other sources
	mirror   []string      // mirrored if the mirror is the consumer group kafka.Group, otherwise nil
}

// mirroredSource has the methods that engine.MirroredSource adds to a source.
type mirroredSource interface {
	Mirror(pipeline, id string, env emitter.Env) (txstate.Mirror, error)
	Mirrored(pipeline string) []string
}

// exportedSource has the method that engine.ExportedSource adds to a source.
type exportedSource interface {
	Exporter(pipeline, id, place string, env emitter.Env) (txstate.Mirror, error)
}

func inputOf(src emitter.Source) sourceInput {
	in := sourceInput{source: src, describe: src.Describe()}
	if l, ok := src.(emitter.Listing); ok {
		in.inputs = l.Inputs()
	}
	return in
}

// connect constructs the connector of a source.
func (c *checker) connect(d *sourceDecl) sourceInput {
	src, ok := constructEntry(c, connector.Sources, connectorUse{d.name, "source " + d.name, d.at, d.settings})
	if !ok {
		return sourceInput{}
	}
	in := inputOf(d.decode.expecting(src))
	if m, ok := src.(mirroredSource); ok {
		in.mirrored = m.Mirrored(c.m.name)
		c.unshared(d, in.mirrored)
	}
	if k, ok := src.(kafkaSource); ok {
		in.kafka, in.mirror = &k.cfg, in.mirrored
	}
	return in
}

// unshared reports a source whose mirror writes the same thing as that of another source.
func (c *checker) unshared(d *sourceDecl, mirrored []string) {
	for _, what := range mirrored {
		if other, ok := c.mirrored[what]; ok {
			c.add(d.at, "give one of them group: NAME, or group: off", "sources %s and %s would both write %s", other, d.name, what)
			return
		}
	}
	for _, what := range mirrored {
		c.mirrored[what] = d.name
	}
}

// planSources returns the sources of a plan, in the order of model.sources. The compiler adds their tasks.
func (p *Pipeline) planSources() []plan.Source {
	var all []plan.Source
	for i, s := range p.m.sources {
		src := p.planSource(s.name, p.connectors[i], s.decode.kind)
		src.OnBad, src.Time, src.LoadFirst = s.onBad, s.time, s.load
		if src.Check = s.decode.checkRegistries(src.Check); s.decode.changes != nil {
			src.Check = doctor.Then(src.Check, debezium.Limits{})
		}
		all = append(all, src)
	}
	return all
}

// planStatics returns the static tables of a plan, in the order of model.statics. The compiler adds Build.
func (p *Pipeline) planStatics() []plan.Static {
	var all []plan.Static
	for i, s := range p.m.statics {
		src := p.planSource(s.name, p.tables[i], s.decode.kind)
		all = append(all, plan.Static{Name: s.name, Open: src.Open, Check: src.Check})
	}
	return all
}

// planSource wires a connector and the optional interfaces that it implements.
func (p *Pipeline) planSource(id string, in sourceInput, decode string) plan.Source {
	framing := emitter.Lines
	if decode == "csv" {
		framing = emitter.CSV
	}
	out := plan.Source{ID: id, Mirrored: in.mirrored, Check: p.checkOf(in.source)}
	out.Open = func(env plan.Env) (emitter.Emitter, error) { return in.source.Open(id, framing, p.inDir(env)) }
	if s, ok := in.source.(mirroredSource); ok && len(in.mirrored) > 0 {
		out.Mirror = func(env plan.Env) (txstate.Mirror, error) { return s.Mirror(p.name, id, p.inDir(env)) }
	}
	if s, ok := in.source.(exportedSource); ok {
		out.Exporter = func(env plan.Env, group string) (txstate.Mirror, error) {
			return s.Exporter(p.name, id, group, p.inDir(env))
		}
	}
	if s, ok := in.source.(emitter.Surveyed); ok {
		out.Survey = func(ctx context.Context, env plan.Env, q emitter.SurveyQuery) ([]emitter.Survey, error) {
			return s.Survey(ctx, id, framing, p.inDir(env), q)
		}
	}
	if s, ok := in.source.(emitter.Resending); ok {
		out.Resend = func(ctx context.Context, env plan.Env, records []emitter.Resent) (int, error) {
			return s.Resend(ctx, p.inDir(env), records)
		}
	}
	return out
}

// inDir makes a connector resolve relative paths against the directory of the pipeline file.
func (p *Pipeline) inDir(env plan.Env) plan.Env {
	env.Dir = p.dir
	return env
}

// checkOf returns the doctor check of a connector, or nil if it has none.
func (p *Pipeline) checkOf(v any) func(context.Context, doctor.Env) []doctor.Finding {
	ch, ok := v.(doctor.Checker)
	if !ok {
		return nil
	}
	return func(ctx context.Context, env doctor.Env) []doctor.Finding {
		env.Dir = p.dir
		return ch.Check(ctx, env)
	}
}

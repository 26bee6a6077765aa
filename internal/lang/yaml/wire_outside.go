package yaml

import (
	"context"
	"path/filepath"

	"github.com/tridentd/tridentd/bucket"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/txstate"
)

// checkOutside checks that each external store can hold the rows of its state.
func (p *Pipeline) checkOutside() {
	for _, d := range p.m.outside {
		if _, err := d.store.Describe(p.binder.stateSchema(d.name)); err != nil {
			msg, hint := saying(err)
			p.binder.add(d.settings.keyAt, hint, "%s", msg)
		}
	}
}

// planOutside adds the external states to a plan.
func (p *Pipeline) planOutside(pl *plan.Plan) error {
	for _, d := range p.m.outside {
		o, err := plan.NewExternalState(p.m.name, *pl.Written(d.name), d.store)
		if err != nil {
			return err
		}
		open, check := o.Open, o.Check
		o.Open = func(env plan.Env) (sink.Table, error) {
			env.Dir = p.m.dir
			return open(env)
		}
		if check != nil {
			o.Check = func(ctx context.Context, env doctor.Env) []doctor.Finding {
				env.Dir = p.m.dir
				return check(ctx, env)
			}
		}
		pl.ExternalStates = append(pl.ExternalStates, o)
		pl.Lines = append(pl.Lines, o.Line())
	}
	return nil
}

// planKeeper is the keeper as a plan holds it, nil if there is none: what it reads lies beside the pipeline's file.
func (p *Pipeline) planKeeper() *plan.Coordination {
	if p.m.keeper == nil {
		return nil
	}
	k := plan.NewCoordination(p.m.name, p.m.keeper)
	record := k.Record
	k.Record = func(env plan.Env) (txstate.Mirror, error) {
		env.Dir = p.m.dir
		return record(env)
	}
	if lock := k.Lock; lock != nil {
		k.Lock = func(env plan.Env) (txstate.Lock, error) {
			env.Dir = p.m.dir
			return lock(env)
		}
	}
	if check := k.Check; check != nil {
		k.Check = func(ctx context.Context, env doctor.Env) []doctor.Finding {
			env.Dir = p.m.dir
			return check(ctx, env)
		}
	}
	return k
}

// planSavepoints names the place from wherever the process runs.
func (p *Pipeline) planSavepoints() (plan.Savepoints, error) {
	s := p.m.savepoints
	if s.To == "" {
		return s, nil
	}
	if err := bucket.Check(s.To); err != nil {
		return s, err
	}
	if bucket.IsURL(s.To) {
		return s, nil
	}
	if !filepath.IsAbs(s.To) {
		s.To = filepath.Join(p.m.dir, s.To)
	}
	to, err := filepath.Abs(s.To)
	s.To = to
	return s, err
}

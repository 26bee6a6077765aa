package pipeline

import (
	"context"
	"path/filepath"

	"github.com/tridentd/tridentd/bucket"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/internal/lang/diag"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/txstate"
)

// checkOutside checks that each external store can hold the rows of its state.
func (p *Pipeline) checkOutside() {
	for _, d := range p.Decl.ExternalStates {
		if _, err := d.Store.Describe(p.Binder.stateSchema(d.Name)); err != nil {
			msg, hint := diag.MessageAndHint(err)
			p.Binder.Add(d.Settings.KeyAt, hint, "%s", msg)
		}
	}
}

// planOutside adds the external states to a plan.
func (p *Pipeline) planOutside(pl *plan.Plan) error {
	for _, d := range p.Decl.ExternalStates {
		o, err := plan.NewExternalState(p.Decl.Name, *pl.Written(d.Name), d.Store)
		if err != nil {
			return err
		}
		open, check := o.Open, o.Check
		o.Open = func(env plan.Env) (sink.Table, error) {
			env.Dir = p.Decl.Dir
			return open(env)
		}
		if check != nil {
			o.Check = func(ctx context.Context, env doctor.Env) []doctor.Finding {
				env.Dir = p.Decl.Dir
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
	if p.Decl.Keeper == nil {
		return nil
	}
	k := plan.NewCoordination(p.Decl.Name, p.Decl.Keeper)
	record := k.Record
	k.Record = func(env plan.Env) (txstate.Mirror, error) {
		env.Dir = p.Decl.Dir
		return record(env)
	}
	if lock := k.Lock; lock != nil {
		k.Lock = func(env plan.Env) (txstate.Lock, error) {
			env.Dir = p.Decl.Dir
			return lock(env)
		}
	}
	if check := k.Check; check != nil {
		k.Check = func(ctx context.Context, env doctor.Env) []doctor.Finding {
			env.Dir = p.Decl.Dir
			return check(ctx, env)
		}
	}
	return k
}

// planSavepoints names the place from wherever the process runs.
func (p *Pipeline) planSavepoints() (plan.Savepoints, error) {
	s := p.Decl.Savepoints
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
		s.To = filepath.Join(p.Decl.Dir, s.To)
	}
	to, err := filepath.Abs(s.To)
	s.To = to
	return s, err
}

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

// checkExternalStates checks that each external store can hold the rows of its state.
func (p *Pipeline) checkExternalStates() {
	for _, d := range p.Decl.ExternalStates {
		if _, err := d.Store.Describe(p.Binder.stateSchema(d.Name)); err != nil {
			msg, hint := diag.MessageAndHint(err)
			p.Binder.Add(d.Settings.KeyAt, hint, "%s", msg)
		}
	}
}

// planExternalStates adds the external states to a plan.
func (p *Pipeline) planExternalStates(pl *plan.Plan) error {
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

// planCoordination returns the plan's coordination service, or nil if there is none. Its relative paths are relative to
// the pipeline's directory.
func (p *Pipeline) planCoordination() *plan.Coordination {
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

// planSavepoints returns the settings of savepoints, with a local directory as an absolute path.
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

package datadir

import (
	"context"
	"errors"
	"slices"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/deliver"
	"github.com/tridentd/tridentd/pebblestate"
)

// storedSinks is what the store of a stopped pipeline has for its sinks. The zero value checks nothing.
type storedSinks struct {
	expected *deliver.Expected
	edited   []string // a migration checks these
}

func loadStoredSinks(ctx context.Context, p *plan.Plan, db *pebblestate.DB) (s storedSinks, err error) {
	if len(p.Sinks) == 0 {
		return s, nil
	}
	if s.edited, err = editedSinks(ctx, p, db); err != nil {
		return s, err
	}
	s.expected, err = deliver.LoadExpected(ctx, p, db)
	return s, err
}

// check is checkSink for the plan's sink i. It also reports a progress that a run would refuse.
func (s storedSinks) check(ctx context.Context, p *plan.Plan, i int, env doctor.Env) []doctor.Finding {
	name := p.Sinks[i].Name
	found := checkSink(ctx, p.Sinks[i], env)
	hasFailed := slices.ContainsFunc(found, func(f doctor.Finding) bool { return f.Level == doctor.Error })
	if hasFailed || s.expected == nil || slices.Contains(s.edited, name) {
		return found
	}
	a := s.expected.Ask(ctx, i, hclog.NewNullLogger())
	if !a.Refused() {
		return found
	}
	// With a journal the directory may be an old copy. That explains any difference but a destination that is behind it.
	isBehind := batch.CodeOf(a.Err) == batch.CodeSinkBehind && !errors.Is(a.Err, deliver.ErrUndelivered)
	f := doctor.Of("sink "+name, p.Speller().Error(a.Err))
	if p.Journal != nil && !isBehind {
		f.Level = doctor.Warn
		f.Text += "; that is harmless if this directory is an old copy of the journal"
	}
	return append(found, f)
}

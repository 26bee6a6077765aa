package datadir

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/deliver"
	"github.com/tridentd/tridentd/internal/runtime/reset"
	"github.com/tridentd/tridentd/pebblestate"
)

// SinkResetOptions configures ResetSinks.
type SinkResetOptions struct {
	// Sinks names the sinks. If it is empty, they are those whose progress a run would refuse.
	Sinks []string
	// Delete and NoDelete are as in deliver.ResetOptions.
	Delete, NoDelete bool
	// Approve is called before anything is written. ResetSinks returns its error.
	Approve func([]SinkEffect) error
	// Timeout bounds the reading of the sinks' progress.
	Timeout time.Duration
	Logger  hclog.Logger
}

// SinkEffect says what a reset means for a sink.
type SinkEffect struct{ Sink, Effect string }

// ResetSinks makes destinations continue from the last commit of a stopped pipeline. It returns the txid of the ledger
// entry that records this, or 0 if no sink needs it.
func ResetSinks(ctx context.Context, t *Target, o SinkResetOptions) (_ batch.Txid, err error) {
	if err := t.refuseRunning(ctx); err != nil {
		return 0, err
	}
	db, err := t.open(ctx, t.Dir)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	if _, last := db.Ledger(); last == 0 {
		return 0, cmdline.UsageErrorf("%s has committed nothing: pass the pipeline's directory with %s, or to write all output "+
			"again, %s", t.Dir, cmdline.Data, cmdline.Run.With(cmdline.Fresh).Run())
	}
	p, err := definition.PlanOn(ctx, db, t.Plan, hclog.NewNullLogger())
	if err != nil {
		return 0, err
	}
	expected, err := deliver.LoadExpected(ctx, p, db)
	if err != nil {
		return 0, err
	}
	effects, err := o.effects(ctx, p, expected)
	if err != nil || len(effects) == 0 {
		return 0, err
	}
	o.Sinks = nil
	for _, e := range effects {
		o.Sinks = append(o.Sinks, e.Sink)
	}
	if err := refuseEdited(ctx, p, db, o.Sinks); err != nil {
		return 0, err
	}
	if err := o.Approve(effects); err != nil {
		return 0, err
	}
	txid, err := t.resetSinks(ctx, p, db, expected, o)
	return txid, afterWrites(err)
}

// effects selects the sinks, in the plan's order, and reads their progress.
func (o *SinkResetOptions) effects(ctx context.Context, p *plan.Plan, expected *deliver.Expected) (all []SinkEffect, _ error) {
	named := map[string]bool{}
	for _, name := range o.Sinks {
		s, err := sinkNamed(p, name)
		if err != nil {
			return nil, err
		}
		named[s.Name] = true
	}
	ctx, cancel := WithTimeout(ctx, o.Timeout)
	defer cancel()
	for i, s := range p.Sinks {
		if len(named) > 0 && !named[s.Name] {
			continue
		}
		a := expected.Ask(ctx, i, o.Logger)
		if a.Err != nil && !a.Refused() {
			return nil, a.Err
		}
		if named[s.Name] || a.Refused() {
			all = append(all, SinkEffect{Sink: s.Name, Effect: expected.EffectOfReset(i, a)})
		}
	}
	return all, nil
}

// sinkNamed finds a sink by its name, or by a name under which a destination knows it or one of its slots.
func sinkNamed(p *plan.Plan, name string) (*plan.Sink, error) {
	var known []string
	for _, s := range p.Sinks {
		stored := relname.Escape(s.Name)
		isSlot := s.BySlots && strings.HasPrefix(name, stored+".slot-")
		if name == s.Name || name == stored || isSlot || p.InSQL && relname.Canonical(name) == s.Name {
			return s, nil
		}
		known = append(known, s.Name)
	}
	if slices.ContainsFunc(p.ExternalStates, func(o *plan.ExternalState) bool { return o.Schema.Name == name }) {
		return nil, cmdline.UsageErrorf("%s is an external state: to fill it, %s", name, cmdline.Run.With(cmdline.Refill.Set(name)).Run())
	}
	if known == nil {
		return nil, cmdline.UsageErrorf("pipeline %s has no sinks", p.Name)
	}
	return nil, cmdline.UsageErrorf("there is no sink %q: choose among %s", name, strings.Join(known, ", "))
}

// editedSinks names the sinks for which the store has other rows or another destination until it is migrated.
func editedSinks(ctx context.Context, p *plan.Plan, db *pebblestate.DB) (names []string, _ error) {
	facts, err := definition.Read(ctx, db)
	if err != nil {
		return nil, err
	}
	if differs, err := facts.Differs(p); err != nil || !differs {
		return nil, err
	}
	c, err := facts.ChangeTo(p)
	if err != nil {
		return nil, err
	}
	for _, s := range p.Sinks {
		edited := false
		if is := c.Is.Sink(s.Name); is != nil {
			was := c.Was.Sink(s.Name)
			edited = was == nil || was.Destination != is.Destination
		}
		if is := c.Is.State(p.SinkTraits[s.Name].Rows); is != nil {
			was := c.Was.State(is.Schema.Name)
			edited = edited || was == nil || !reflect.DeepEqual(was.Schema, is.Schema) ||
				!plandiff.CanDecode(&c.Was, &c.Is, is.Schema.Name)
		}
		if edited {
			names = append(names, s.Name)
		}
	}
	return names, nil
}

func refuseEdited(ctx context.Context, p *plan.Plan, db *pebblestate.DB, sinks []string) error {
	edited, err := editedSinks(ctx, p, db)
	for _, name := range edited {
		if slices.Contains(sinks, name) {
			return phrase.NewError(batch.Permanent, batch.CodePlanChanged, "reset",
				fmt.Errorf("sink %s has been edited since the last run", name),
				phrase.Of("first apply the edit %s, or reset the sink with the previous version of the pipeline", cmdline.Migrate.By()))
		}
	}
	return err
}

// resetSinks applies a reset that has been approved.
func (t *Target) resetSinks(
	ctx context.Context, p *plan.Plan, db *pebblestate.DB, expected *deliver.Expected, o SinkResetOptions,
) (txid batch.Txid, _ error) {
	// The slots of a cluster are seeded again afterwards, so they must have delivered the output of the other sinks.
	others := *p
	others.Sinks = slices.DeleteFunc(slices.Clone(p.Sinks), func(s *plan.Sink) bool { return slices.Contains(o.Sinks, s.Name) })
	if err := deliver.CheckSettled(ctx, &others, o.Logger); err != nil {
		return 0, err
	}
	if err := t.gather(ctx, db); err != nil {
		return 0, err
	}
	record := func() (err error) {
		txid, err = reset.RecordSinks(ctx, p, db, o.Sinks, time.Now())
		return err
	}
	cfg := deliver.Config{Plan: p, DB: func() *pebblestate.DB { return db }, Logger: o.Logger}
	unsearched, err := deliver.Reset(ctx, cfg, expected, deliver.ResetOptions{
		Sinks: o.Sinks, Delete: o.Delete, NoDelete: o.NoDelete, Time: time.Now(), Record: record,
	})
	if err != nil || o.NoDelete {
		return txid, err
	}
	for _, name := range unsearched {
		t.notef("sink %s shares its destination with another sink, or cannot read it, so any row there that the pipeline "+
			"no longer has stays; to remove those, empty the destination and reset all its sinks", name)
	}
	return txid, nil
}

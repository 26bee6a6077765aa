package exec

import (
	"cmp"
	"context"
	"maps"
	"sync"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/op/failing"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/deliver"
	"github.com/tridentd/tridentd/internal/runtime/lifecycle"
)

// lifecycle.Sinks decides which sinks a batch holds, and the ledger records that. The state of a held sink keeps the
// changes (plan.HeldClock), and the first batch that does not hold it writes the net result.

// sinkHolds shares the lifecycle.Sinks state machine among the goroutines of a run.
type sinkHolds struct {
	// These are fixed once open has returned. The maps are by the name of the sink.
	sinks    []plan.QuerySink    // the sinks that can be held
	failures map[string][]string // see failing.OfSink; only for the sinks that have any

	mu      sync.Mutex // a leaf
	machine lifecycle.Sinks
}

func (h *sinkHolds) now() lifecycle.Sinks {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.machine
}

func (h *sinkHolds) step(ev lifecycle.Event) (actions []lifecycle.Action) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.machine, actions = h.machine.Step(ev)
	return actions
}

func trialsOf(cfg *Config) lifecycle.Trials {
	switch {
	case cfg.Bounded || !cfg.Delivery.Deliver:
		return lifecycle.NoBatch
	case deliver.FollowsSchema(cfg.Plan):
		return lifecycle.EveryBatch
	}
	return lifecycle.AfterChanges
}

// openHolds starts the lifecycle.Sinks state machine from the last ledger entry.
func (p *planner) openHolds(ctx context.Context, targets *deliver.Targets) error {
	h := &p.holds
	h.sinks = p.plan.StoredSinks()
	h.failures = map[string][]string{}
	h.machine.Trials = trialsOf(&p.cfg)
	ties := targets.Ties()
	var names []string
	for _, s := range h.sinks {
		h.machine.All = append(h.machine.All, lifecycle.Sink{Name: s.Name, Tables: s.Sources, Ties: ties[s.Name]})
		names = append(names, s.Name)
		if states := failing.OfSink(p.plan.Definition, s); states != nil {
			h.failures[s.Name] = states
		}
	}
	h.step(h.lacking(p.plan))
	head, _ := p.line.state()
	if head.Txid == 0 || len(h.sinks) == 0 {
		return nil
	}
	if deliver.FollowsSchema(p.plan) {
		targets.Recheck(names)
	}
	for last, err := range p.db().Store().Entries(ctx, head.Txid, head.Txid) {
		if err != nil {
			return err
		}
		targets.Recheck(last.HeldSinks)
		if deliver.FollowsSchema(p.plan) {
			targets.Suspect(last.HeldSinks...) // the entry does not say why they were held
		}
		if len(last.Migrated) == 0 { // a migration can leave a correction for any sink
			names = last.HeldSinks
		}
		h.step(lifecycle.Planned{Txid: head.Txid, Held: names})
	}
	return nil
}

// omittedSinks returns the sinks that an import has left out of a plan, with the causes.
func omittedSinks(p *plan.Plan) lifecycle.Lacking {
	causes := lifecycle.Lacking{}
	if p.Import() == nil {
		return causes
	}
	for _, r := range p.Outline.Relations {
		if r.Held != "" {
			causes[r.Name] = r.Held
		}
	}
	return causes
}

// lacking returns the omittedSinks, and the tied sinks whose views keep an old definition while later changes apply.
// The database has never had that mix of definitions, so a row that moves between two sinks could be in neither.
func (h *sinkHolds) lacking(p *plan.Plan) lifecycle.Lacking {
	causes := omittedSinks(p)
	i := p.Import()
	if i == nil || len(i.Deferred) == 0 {
		return causes
	}
	for _, name := range i.Replaced {
		if causes[name] == "" && len(h.now().Group(name)) > 1 {
			causes[name] = "it reads a view whose new definition has not been filled yet"
		}
	}
	return causes
}

// HoldUnavailable holds the sinks whose views the database has withdrawn, from the next batch on. causes is keyed by
// sink, and replaces that of the previous call. The executor must be open.
func (x *Executor) HoldUnavailable(causes map[string]string) {
	all := x.planner.holds.lacking(x.plan)
	maps.Copy(all, causes)
	x.planner.holds.step(all)
	x.Wake()
}

// updateTies passes the current ties between sinks to the state machine. They can change when a table that was missing
// at the start has been claimed.
func (x *Executor) updateTies() { x.planner.holds.step(lifecycle.Tying(x.committer.targets.Ties())) }

// findCauses reports what is wrong with the sinks and their tables after a batch with the given ranges.
func (p *planner) findCauses(ranges []batch.Range) lifecycle.Planning {
	head, _ := p.line.state()
	found := map[string]lifecycle.Cause{}
	for _, s := range p.holds.sinks {
		if e := p.suspended.Load().Of(s.Name); e != nil {
			found[s.Name] = holdFor(e)
		} else if failed := p.holds.failureOf(s.Name, &head.Carry); failed != nil {
			found[s.Name] = lifecycle.Cause{Kind: lifecycle.QueryFails, Detail: failed.Error()}
		}
		for _, table := range s.Sources {
			if p.awaitsEnds(table, ranges) {
				found[table] = lifecycle.Cause{Kind: lifecycle.TableAdded, Subject: table}
			} else if p.isSuspended(table, ranges) {
				found[table] = lifecycle.Cause{Kind: lifecycle.TableSuspended, Subject: table}
			}
		}
	}
	return lifecycle.Planning{Head: head.Txid, Found: found}
}

// decideHolds chooses the sinks that the next batch holds, given its ranges.
func (p *planner) decideHolds(ranges []batch.Range) {
	if len(p.holds.sinks) == 0 {
		return
	}
	for _, a := range p.holds.step(p.findCauses(ranges)) {
		switch a.Cause.Kind {
		case lifecycle.None:
			p.log.Info("the next batch corrects a sink that was held", "sink", a.Name)
		case lifecycle.QueryFails:
			p.log.Error("a sink is held until a row is corrected; views and unrelated sinks continue",
				"sink", a.Name, "cause", a.Cause.String(), "remedy", remedyFailingSink)
		default:
			p.log.Info("a sink is held, and will be corrected afterwards", "sink", a.Name, "cause", a.Cause.String())
		}
	}
}

// isHeld reports whether a state is that of a held sink, whose timers do not fire.
func (p *planner) isHeld(st *plan.State) bool {
	return p.holds.now().IsHeld(p.program.SinkOf[st.Schema.Name])
}

// HoldForRehearsal holds some sinks until release is called, so that batches do not wait for the locks on their rows.
func (x *Executor) HoldForRehearsal(sinks []string) (release func()) {
	x.planner.holds.step(lifecycle.Rehearsing(sinks))
	return func() {
		x.planner.holds.step(lifecycle.Rehearsing(nil))
		x.Wake()
	}
}

// WhyHeld says why a sink gets no rows at present, or returns "".
func (x *Executor) WhyHeld(sink string) string {
	if !x.plan.InSQL {
		return ""
	}
	tables := cmp.Or(x.plan.Definition.Sink(sink), new(plan.QuerySink)).Sources
	return x.planner.holds.now().Why(sink, tables...).String()
}

// IsPausedForLookup reports whether a source is paused because a lookup fails, or is being retried after that.
func (x *Executor) IsPausedForLookup(source string) bool {
	return x.planner.holds.now().Why(source).Kind == lifecycle.LookupFails
}

// WhyPaused says why a source is paused, or returns "".
func (x *Executor) WhyPaused(source string) string { return x.planner.holds.now().Why(source).String() }

package deliver

import (
	"context"
	"fmt"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/outbox"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/txstate"
)

// Expected is what the store of a stopped pipeline expects of its sinks' destinations. It outlasts the open store, and is
// safe for concurrent use.
type Expected struct {
	plan       *plan.Plan
	snap       txstate.Snapshot
	given      []compute.Given // indexed like Plan.Sinks
	marks      []outbox.Marks  // likewise
	histories  map[string]plan.SinkHistory
	generation uint64
}

// LoadExpected reads an Expected from a store.
func LoadExpected(ctx context.Context, p *plan.Plan, db *pebblestate.DB) (_ *Expected, err error) {
	e := &Expected{plan: p, generation: generationOf(db)}
	if e.given, err = compute.LoadGiven(ctx, p, db); err != nil {
		return nil, err
	}
	if e.marks, err = outbox.MarksOfSinks(ctx, db, p, e.given); err != nil {
		return nil, err
	}
	if e.snap, err = db.Store().Load(ctx); err != nil {
		return nil, err
	}
	stored, err := definition.Recorded(ctx, db)
	e.histories = stored.SinkHistories
	return e, err
}

// Ask compares the progress of the plan's sink i with the store. It claims nothing and changes nothing.
func (e *Expected) Ask(ctx context.Context, i int, log hclog.Logger) Asked {
	s := e.plan.Sinks[i]
	opened, err := s.Open(plan.Env{Logger: log.With("sink", s.Name)})
	if err != nil {
		return Asked{Sink: s.Name, Err: sinkError(s.Name, err)}
	}
	t := target{Sink: opened, name: s.Name, divisible: s.Division != nil}
	t.recall(e.given[i], e.snap.Epoch)
	t.inherit(e.marks[i].Oldest(), e.histories[s.Name])
	a := Asked{Sink: s.Name}
	err = inspect(ctx, opened, func(p sink.Progress) error {
		a.Progress = p
		t.found(p)
		return t.agrees(e.marks[i].Expected(t.progress), &e.snap, e.generation)
	})
	if err != nil {
		a.Err = sinkError(s.Name, err)
	}
	return a
}

// isRecorded reports whether a sink's progress is that of the first batch that is recorded but not committed.
func (e *Expected) isRecorded(name string, p sink.Progress) bool {
	if len(e.snap.Recorded) == 0 {
		return false
	}
	digest, hasOutput := digestOf(&e.snap.Recorded[0], name)
	return hasOutput && p.Txid == e.snap.Recorded[0].Txid && p.Chain == digest.Chain
}

// EffectOfReset says what the plan's sink i gets, repeats or misses if it is reset. a is the result of Ask.
func (e *Expected) EffectOfReset(i int, a Asked) string {
	held := a.Progress.Txid
	sent := e.marks[i].Oldest().Txid // a reset delivers the later output, which waits in the store
	switch {
	case e.plan.SinkTraits[a.Sink].Rows != "" && deletesExpired(e.plan, a.Sink):
		return "gets all its current rows again; if others are deleted, " + expiredAreDeleted
	case e.plan.SinkTraits[a.Sink].Rows != "" && e.plan.SinkWindows[a.Sink].Column != "":
		return "gets all its current rows again, and keeps its closed windows"
	case e.plan.SinkTraits[a.Sink].Rows != "":
		return "gets all its current rows again"
	case isDivided(a.Progress):
		return fmt.Sprintf("misses any output up to txid %d that the slots of the cluster have not delivered, and repeats "+
			"any that it has after txid %d", held, e.snap.Txid)
	case held > e.snap.Txid && sent < e.given[i].Txid:
		return fmt.Sprintf("repeats its output after txid %d, up to txid %d, from the store and from input that is read again", sent, held)
	case held > e.snap.Txid && !e.isRecorded(a.Sink, a.Progress):
		return fmt.Sprintf("repeats its output after txid %d, up to txid %d, when that input is read again", e.snap.Txid, held)
	case a.Err == nil:
		return "continues where it is; output that its destination has lost is not written again"
	case batch.CodeOf(a.Err) == batch.CodeSinkDiffers:
		return fmt.Sprintf("keeps the output of another history up to txid %d, so it may both repeat and miss records", held)
	case held > 0:
		return fmt.Sprintf("misses the output after txid %d, up to txid %d", held, sent)
	}
	effect := fmt.Sprintf("misses whatever its destination lacks of the output up to txid %d (nothing, if only the "+
		"progress has expired)", sent)
	if len(e.snap.Recorded) > 0 {
		effect += fmt.Sprintf(", and may repeat that of txid %d", e.snap.Txid+1)
	}
	return effect
}

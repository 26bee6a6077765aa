package replay

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/runtime/definition"
	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/internal/runtime/verify"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// Different describes the first result that differs from the recording.
type Different struct {
	Txid      batch.Txid
	What      string // "state counts", "counts", "chain"
	Want, Got string // the recorded and the replayed result
	// Keys are the first differing keys, in key order. If Writes is set, they are writes of batch Txid. Otherwise the
	// stored data allows no closer comparison, and they are rows of the last committed state.
	Keys   []Key
	Writes bool
	Causes []string // likely ones, the likeliest first

	state   string // the state's name, if What refers to a state
	speller phrase.Speller
}

// Key is one key that differs. Want and Got are its recorded and replayed values as text, and are empty if absent.
type Key struct {
	State, Key, Want, Got string
	// From lists the partitions whose records reach the key in that batch, if they are known.
	From []batch.Partition
	// Last is the last batch that wrote the key. It is 0 if changes were not kept, or if that batch is the differing
	// one.
	Last batch.Txid
}

// shownKeys bounds Different.Keys.
const shownKeys = 5

func (d *Different) Error() string {
	var b strings.Builder
	what := d.What
	if d.state != "" {
		what = phrase.State(d.state).Spell(d.speller)
	}
	fmt.Fprintf(&b, "txid %d: %s: recorded %s, now %s", d.Txid, what, d.Want, d.Got)
	none := "no row"
	if d.Writes {
		none = "no write"
	}
	for _, k := range d.Keys {
		fmt.Fprintf(&b, "\n  %s, key %s", phrase.State(k.State).Spell(d.speller), k.Key)
		lead := " of "
		for _, p := range k.From {
			b.WriteString(lead + p.String())
			lead = ", "
		}
		if k.Last > 0 {
			fmt.Fprintf(&b, ", last written by txid %d", k.Last)
		}
		fmt.Fprintf(&b, ": recorded %s, now %s", cmp.Or(k.Want, none), cmp.Or(k.Got, none))
	}
	if len(d.Causes) > 0 {
		fmt.Fprintf(&b, "\n  likely: %s", strings.Join(d.Causes, "; "))
	}
	return b.String()
}

// describe converts a verify.Difference into a Different, with its likely causes.
func (r *run) describe(ctx context.Context, d *verify.Difference) *Different {
	t := &Different{Txid: d.Txid, What: d.What, Want: d.Want, Got: d.Got, Causes: r.causes(ctx, d)}
	t.state = d.State
	t.speller = r.plan.Speller()
	if len(d.Keys) > 0 {
		t.Writes = true
		t.Keys = r.writtenKeys(d.Keys)
	}
	return t
}

// explain returns the error for the first batch that differs, with the differing keys if it can find them.
func (r *run) explain(ctx context.Context, db *pebblestate.DB, d *verify.Difference) error {
	found := r.describe(ctx, d)
	if r.o.To != r.last || found.Writes || d.Kept || r.o.SkipStates {
		return found
	}
	// The store has kept only the final states, so run the remaining batches without comparing them, and then compare
	// those states.
	if _, err := r.drive(ctx, db, d.Txid, r.o.To, r.last+1); err != nil {
		r.o.Logger.Warn("the batches after the first different one cannot be run", "error", err)
		return found
	}
	keys, _, err := r.differentKeys(ctx, db)
	found.Keys = keys
	return errors.Join(found, err)
}

// causes returns likely reasons why a batch produced a different result.
func (r *run) causes(ctx context.Context, d *verify.Difference) []string {
	const byHand = "the store was changed by hand, or by a damaged disk"
	if d.Kept && !slices.ContainsFunc(d.Keys, func(k verify.KeyDifference) bool { return k.Got != nil && k.Got.Op == state.Set }) {
		return []string{"the kept changes differ from what was written: " + byHand}
	}
	var all []string
	if r.before != nil {
		all = append(all, fmt.Sprintf("a batch before txid %d already differs, first at txid %d", r.o.From, r.before.Txid))
	}
	e := r.entry(ctx, d.Txid)
	if e != nil {
		if names := definition.CorrectionsFor(r.plan, e); len(names) > 0 {
			all = append(all, fmt.Sprintf("the batch was recorded under semantics version %d, and this release corrects "+
				"results that it may have (%s: see docs/internals/format.md)", e.Semantics, strings.Join(names, ", ")))
		}
	}
	if e != nil && e.Plan != r.plan.Sum() {
		all = append(all, "the pipeline's definition has changed since")
	}
	if now := exec.Build(); e != nil && e.Build != now {
		all = append(all, fmt.Sprintf("the batch was made by another build (%s, this is %s)", e.Build, now))
	}
	if len(all) == 0 {
		all = append(all, "a function of the pipeline isn't pure (a clock, a random number, map order), or "+byHand)
	}
	return all
}

// compareHead compares what the next batch would resume from, once the replay has reached the end of the ledger: the
// chain, the batch timestamp, and every position with the totals of its ranges.
func (r *run) compareHead(ctx context.Context, db *pebblestate.DB) error {
	if r.o.To != r.last {
		return nil
	}
	got, err := db.Store().Load(ctx)
	if err != nil {
		return err
	}
	want := &r.storeHead
	different := func(what, want, got string) error {
		d := &Different{Txid: r.last, What: what, Want: want, Got: got, Causes: []string{
			"all batches match, so the committed position was changed outside a batch (disk corruption or a manual edit)",
		}}
		if r.before != nil {
			d.Causes = []string{fmt.Sprintf("a batch before txid %d already differs, first at txid %d", r.o.From, r.before.Txid)}
		}
		return d
	}
	chain := got.Chain
	if r.last > r.base { // the replayed chain continues from the difference before From
		chain = r.outline.chain
	}
	if want.Chain != chain {
		return different("the head of the chain", fmt.Sprintf("%016x", want.Chain), fmt.Sprintf("%016x", chain))
	}
	if !want.Time.Equal(got.Time) {
		return different("the clock", want.Time.Format(time.RFC3339Nano), got.Time.Format(time.RFC3339Nano))
	}
	at := make(map[batch.Partition]*txstate.SavedPosition, len(got.Positions))
	for i := range got.Positions {
		at[got.Positions[i].Partition] = &got.Positions[i]
	}
	for i := range want.Positions {
		w := &want.Positions[i]
		g := at[w.Partition]
		delete(at, w.Partition)
		switch {
		case w.Topic == "": // a marker that the source has been opened before
		case g == nil && w.Txid == 0 && w.Joined == 0: // no batch has included the partition yet
		case g == nil:
			return different("the position of "+w.Partition.String(), positionText(w), "none")
		case positionText(w) != positionText(g):
			return different("the position of "+w.Partition.String(), positionText(w), positionText(g))
		}
	}
	for i := range got.Positions {
		if g := &got.Positions[i]; at[g.Partition] != nil && g.Topic != "" {
			return different("the position of "+g.Partition.String(), "none", positionText(g))
		}
	}
	return nil
}

// positionText formats a saved position, without its partition.
func positionText(p *txstate.SavedPosition) string {
	text := fmt.Sprintf("offset %d, moved by txid %d, joined with txid %d", p.Next, p.Txid, p.Joined)
	if p.LeaderEpoch != batch.NoEpoch {
		text += fmt.Sprintf(", leader epoch %d", p.LeaderEpoch)
	}
	if p.Identity != "" {
		text += fmt.Sprintf(", of %x", p.Identity)
	}
	if p.EventTime != txstate.NoTime {
		text += ", event time " + time.Unix(0, p.EventTime).UTC().Format(time.RFC3339Nano)
	}
	return text
}

// compareStates compares the rows of all states.
func (r *run) compareStates(ctx context.Context, db *pebblestate.DB, fingerprint func() (uint64, error)) (skipped tolerated, _ error) {
	want, err := fingerprint()
	if err != nil {
		return skipped, err
	}
	got, err := db.Fingerprint(ctx)
	if err != nil || want == got {
		return skipped, err
	}
	keys, skipped, err := r.differentKeys(ctx, db)
	if err != nil || skipped != (tolerated{}) && len(keys) == 0 {
		return skipped, err
	}
	d := &Different{
		Txid: r.last, What: "the final states", Want: fmt.Sprintf("digest %016x", want), Got: fmt.Sprintf("digest %016x", got), Keys: keys,
		Causes:  []string{"all batches match, so the states were changed outside a batch (disk corruption or a manual edit)"},
		speller: r.plan.Speller(),
	}
	if r.before != nil {
		d.Causes = []string{fmt.Sprintf("a batch before txid %d already differs, first at txid %d", r.o.From, r.before.Txid)}
	}
	return skipped, d
}

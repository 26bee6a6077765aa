package replay

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/client/archive"
	"github.com/tridentd/tridentd/internal/runtime/verify"
	"github.com/tridentd/tridentd/pebblestate"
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
	culprit string // describes the function that is not deterministic; empty if none was found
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
	if d.culprit != "" {
		fmt.Fprintf(&b, "\n%s", d.culprit)
	} else if len(d.Causes) > 0 {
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
	r.findFunction(ctx, db, found)
	if r.o.To != r.last || found.Writes || d.Kept || r.o.SkipStates {
		return found
	}
	// The store has kept only the final states, so run the remaining batches without comparing them, and then compare
	// those states.
	_, done := db.Ledger()
	if _, err := r.drive(ctx, db, done+1, r.o.To, r.last+1); err != nil {
		r.o.Logger.Warn("the batches after the first different one cannot be run", "error", err)
		return found
	}
	keys, _, err := r.differentKeys(ctx, db)
	found.Keys = keys
	return errors.Join(found, err)
}

// compareHead compares what the next batch would resume from, once the replay has reached the end of the ledger: the
// chain, the batch timestamp, and every position with the totals of its ranges.
func (r *run) compareHead(ctx context.Context, db *pebblestate.DB) error {
	if r.o.To != r.last {
		return nil
	}
	got, err := archive.LoadAll(ctx, db.Store())
	if err != nil {
		return err
	}
	want := &r.storeHead
	var undigested string
	different := func(what, want, got string) error {
		causes := r.finalCauses(ctx, "the committed position was", undigested)
		return &Different{Txid: r.last, What: what, Want: want, Got: got, Causes: causes}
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
			if w.Next == g.Next && w.EventTime != g.EventTime {
				undigested = r.blameFunction("that computes the event times of " + w.Source)
			}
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
	var undigested string
	for _, k := range keys {
		undigested = cmp.Or(undigested, r.undigested(k.State))
	}
	return skipped, &Different{
		Txid: r.last, What: "the final states", Want: fmt.Sprintf("digest %016x", want), Got: fmt.Sprintf("digest %016x", got), Keys: keys,
		Causes:  r.finalCauses(ctx, "the states were", undigested),
		speller: r.plan.Speller(),
	}
}

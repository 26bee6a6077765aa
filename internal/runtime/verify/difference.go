package verify

import (
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/txstate"
)

// Difference describes a recomputed batch that differs from its ledger entry.
type Difference struct {
	Txid batch.Txid
	What string // "state <name>", "counts", …
	// State names the state if that is What differs.
	State string
	Want  string
	Got   string
	// Keys are the first writes that differ, ordered by state and key. They are known only if the store has kept the
	// batch's changes.
	Keys []KeyDifference
	// Kept is true if the batch matches its ledger entry, and only the changes that the store has kept for it differ.
	Kept bool
}

func (d *Difference) Error() string {
	return fmt.Sprintf("txid %d: %s differs: recorded %s, now %s", d.Txid, d.What, d.Want, d.Got)
}

// Entry compares the entry of a recomputed batch with the recorded one, whose predecessor has the given chain.
func Entry(got, want *txstate.Entry, before uint64) *Difference {
	if want.Chain == 0 {
		return nil
	}
	diff := func(what string, was, now any) *Difference {
		return &Difference{Txid: got.Txid, What: what, Want: fmt.Sprint(was), Got: fmt.Sprint(now)}
	}
	// Entries of older builds do not list the sinks' digests. They cover the sinks only through the digest of the state
	// _sinks.
	if len(want.Sinks) > 0 || !slices.ContainsFunc(want.States, func(s txstate.StateDigest) bool { return s.State == compute.SinksState }) {
		if name, w, g, ok := differentSink(want.Sinks, got.Sinks); ok {
			return diff("sink "+name, w, g)
		}
	}
	if d := States(got, want, func(string) bool { return true }); d != nil {
		return d
	}
	if want.Counts.Filtered == txstate.Uncounted {
		got.Counts.Filtered = txstate.Uncounted
	}
	if got.Counts != want.Counts {
		return diff("counts", fmt.Sprintf("%+v", want.Counts), fmt.Sprintf("%+v", got.Counts))
	}
	if chain := compute.Chain(before, got); chain != want.Chain {
		return diff("chain", fmt.Sprintf("%016x", want.Chain), fmt.Sprintf("%016x", chain))
	}
	return nil
}

// States compares what a recomputed batch and the recorded one have written to some states.
func States(got, want *txstate.Entry, compares func(state string) bool) *Difference {
	inState := func(name, was, now string) *Difference {
		return &Difference{Txid: got.Txid, What: "state " + name, State: name, Want: was, Got: now}
	}
	digests := map[string]txstate.StateDigest{}
	for _, s := range got.States {
		if compares(s.State) {
			digests[s.State] = s
		}
	}
	for _, w := range want.States {
		g, ok := digests[w.State]
		if compares(w.State) && (!ok || g != w) {
			return inState(w.State, fmt.Sprintf("%d writes, digest %016x", w.Writes, w.Digest), fmt.Sprintf("%d writes, digest %016x", g.Writes, g.Digest))
		}
		delete(digests, w.State)
	}
	for _, s := range got.States {
		if _, extra := digests[s.State]; extra {
			return inState(s.State, "no write", fmt.Sprintf("%d writes", s.Writes))
		}
	}
	return nil
}

// differentSink finds the first sink, by name, whose output differs from the recorded output.
func differentSink(want, got []txstate.SinkDigest) (name, wantText, gotText string, ok bool) {
	text := func(s *txstate.SinkDigest) string { return fmt.Sprintf("%d records, digest %016x", s.Records, s.Chain) }
	const nothing = "no record"
	for len(want) > 0 || len(got) > 0 {
		switch {
		case len(got) == 0 || len(want) > 0 && want[0].Sink < got[0].Sink:
			return want[0].Sink, text(&want[0]), nothing, true
		case len(want) == 0 || got[0].Sink < want[0].Sink:
			return got[0].Sink, nothing, text(&got[0]), true
		case want[0] != got[0]:
			return want[0].Sink, text(&want[0]), text(&got[0]), true
		}
		want, got = want[1:], got[1:]
	}
	return "", "", "", false
}

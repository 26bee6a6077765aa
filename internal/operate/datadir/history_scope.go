package datadir

import (
	"context"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/replay"
	"github.com/tridentd/tridentd/pebblestate"
)

// anyState stands for the name of a state where it is not known what a reader will read.
const anyState = ""

// scope is the part of a store that is rebuilt for a reader, from a copy and the batches after it.
type scope struct {
	edits *replay.Edits // since the copy
	roles plan.Roles
	// all says that the scope has every state. Otherwise it has those in states, with their companions.
	all    bool
	states []string
	// isNamed says that the reader reads only one state, and isAffected that the edits have not left it alone.
	isNamed, isAffected bool
}

// scopeOf returns the scope for the reader of a state, which may be anyState, from one txid to another.
func (h *history) scopeOf(ctx context.Context, state string, base, txid batch.Txid) (*scope, error) {
	edits, err := replay.ReadEdits(ctx, h.Plan, h.db, base, txid)
	if err != nil {
		return nil, err
	}
	s := &scope{edits: edits, roles: edits.Roles()}
	switch {
	case state != anyState:
		s.states = []string{s.roles.Owner(state)}
		s.isNamed = true
		s.isAffected = edits.Last(state) != nil
	case edits.Any():
		s.states = edits.LeftAlone()
	default:
		s.all = true
	}
	return s, nil
}

func (s *scope) has(state string) bool {
	return s.all || slices.Contains(s.states, s.roles.Owner(state))
}

// crosses reports whether the states have had their present form in all batches of the scope.
func (s *scope) crosses() bool { return s.edits.IsCurrent && !s.isAffected }

// checkRebuilt is query.ReadGateOptions.Check. It refuses the states that a rebuilt store has only from its copy.
func (h *history) checkRebuilt(ctx context.Context, snap *pebblestate.Snapshot, state string) error {
	if s := h.scopes[snap.Txid()]; s != nil && !s.has(state) {
		return h.tooEarly(ctx, state, snap.Txid())
	}
	return nil
}

// checkExisted refuses a copy of the store from before a table or a view was added. In SQL these stand for all input, so
// they have not been empty then.
func (h *history) checkExisted(ctx context.Context, snap *pebblestate.Snapshot, state string) error {
	if _, exists := snap.Schema(state); exists || state == anyState || !h.Plan.InSQL || snap.Txid() == 0 {
		return nil
	}
	if b, err := h.beginning(ctx, state); err != nil || b.txid <= snap.Txid() {
		return err
	}
	return h.tooEarly(ctx, state, snap.Txid())
}

// tooEarly returns the error for a txid at which a state cannot be rebuilt, because the pipeline has changed.
func (h *history) tooEarly(ctx context.Context, state string, txid batch.Txid) error {
	b, err := h.beginning(ctx, state)
	if err != nil {
		return err
	}
	if b.cause == nil || b.txid <= txid {
		return phrase.NewError(batch.Permanent, batch.CodePlanChanged, "history",
			phrase.Errorf("%s cannot be rebuilt at txid %d, because another version of the pipeline has computed it",
				phrase.State(state), txid),
			phrase.Plain("use the pipeline as it was then"))
	}
	return phrase.NewError(batch.Permanent, batch.CodePlanChanged, "history",
		phrase.Errorf("txid %d is too early: %s", txid, b.describe(state)), phrase.Of("choose txid %d or a later one", b.txid))
}

// beginning is the first txid at which a state can be rebuilt.
type beginning struct {
	txid batch.Txid
	// cause follows the txid in a sentence. It is nil if the history is complete, if the state has been removed, or if the
	// reader's pipeline is not the store's.
	cause phrase.Phrase
}

func (b beginning) describe(state string) phrase.Phrase {
	return phrase.Of("the history of %s begins at txid %d, %s", phrase.State(state), b.txid, b.cause)
}

// beginning finds where the history of a state begins, provided that the sources still have their input.
func (h *history) beginning(ctx context.Context, state string) (beginning, error) {
	edits, err := replay.ReadEdits(ctx, h.Plan, h.db, 0, h.last)
	if err != nil || !edits.IsCurrent || !edits.Has(state) {
		return beginning{}, err
	}
	edit := edits.Last(state)
	if first, _ := h.db.Ledger(); edit == nil && first > 1 {
		txid, err := h.copyFrom(ctx, first-1)
		return beginning{txid, phrase.Plain("because the ledger has been trimmed")}, err
	}
	if edit == nil {
		return beginning{}, nil
	}
	txid, err := h.copyFrom(ctx, edit.Txid)
	if txid == edit.Txid {
		return beginning{txid, phrase.Of("where %s", edit.Cause)}, err
	}
	cause := phrase.Of("because %s at txid %d, and the store has no snapshot from then", edit.Cause, edit.Txid)
	return beginning{txid, cause}, err
}

// copyFrom returns the txid of the oldest copy of the store from a txid on. The store itself counts as one.
func (h *history) copyFrom(ctx context.Context, from batch.Txid) (batch.Txid, error) {
	all, err := h.copies(ctx)
	if err != nil {
		return 0, err
	}
	oldest := h.last
	for _, info := range all {
		if info.Txid < from || info.Txid >= oldest {
			continue
		}
		isOurs := info.Name == ""
		if !isOurs {
			if isOurs, err = replay.InHistory(ctx, h.db, &info); err != nil {
				return 0, err
			}
		}
		if isOurs {
			oldest = info.Txid
		}
	}
	return oldest, nil
}

package run

import (
	"bytes"
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/runtime/definition"
	"github.com/tridentd/tridentd/pebblestate"
)

// A process takes the adopted types from its store when it opens that. A follower's store can get further ones with any
// write of the journal, so the first reader of each txid looks for them.

// followedTypes notes how far a follower has looked.
type followedTypes struct {
	active atomic.Bool // from before a follower's store can be read until a term has it

	mu         sync.Mutex // guards the fields below; held while the pipeline is compiled
	txid       batch.Txid
	definition []byte
}

// followTypes gives a follower the types that its store has at a txid, or later ones.
func (s *Supervisor) followTypes(txid batch.Txid) error {
	f := &s.followedTypes
	if !f.active.Load() || s.cfg.Plan.Following.Retype == nil {
		return nil
	}
	db, err := s.store.current()
	if err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.active.Load() || f.txid == txid {
		return nil
	}
	ctx := context.Background() // the store is local, so there is no wait to cancel
	stored, _, err := db.Plan(ctx)
	if err != nil {
		return err
	}
	if !bytes.Equal(stored.Definition, f.definition) {
		s.useStoredTypes(ctx, db)
	}
	f.txid = txid
	f.definition = stored.Definition
	return nil
}

// takeStoredTypes gives a run the types that its store has adopted. It is for one that has not reloaded its file.
// follows says whether the store is a follower's.
func (s *Supervisor) takeStoredTypes(ctx context.Context, db *pebblestate.DB, follows bool) {
	f := &s.followedTypes
	f.mu.Lock()
	defer f.mu.Unlock()
	s.useStoredTypes(ctx, db)
	f.definition = nil
	f.active.Store(follows)
}

// useStoredTypes leaves any error to the comparison of the pipeline with the stored one.
func (s *Supervisor) useStoredTypes(ctx context.Context, db *pebblestate.DB) {
	if s.cfg.Plan.Following.Retype == nil {
		return
	}
	p, err := definition.TypesOn(ctx, db, s.cfg.Plan)
	if err == nil && !slices.Equal(p.Definition.Adopted, PlanOf(s).Definition.Adopted) {
		s.notices.Follow(p)
		s.version.Store(&version{plan: p})
	}
}

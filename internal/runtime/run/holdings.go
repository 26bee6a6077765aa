package run

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/names"
	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/savepoint"
)

// holdings finds the ledger entries that a store's savepoints need: those after each savepoint, with which any later
// txid can be restored. A savepoint made before a migration needs none.
//
// Savepoint locations are listed only when entries that a savepoint might need are about to be trimmed. A savepoint
// that starts after a listing has at least the txid that was committed then, so earlier entries can be trimmed without
// another listing. A savepoint that was in progress during a listing may have an earlier txid and appear at any later
// time. It is tracked by its local copy, and the locations are listed again once that copy is gone.
type holdings struct {
	pipeline string
	dir      string // the store's directory
	places   []string
	log      hclog.Logger

	making   []savepoint.Making // the savepoints in progress at the last call of needing
	listedAt time.Time          // the time of the last listing; zero before the first
	upTo     batch.Txid         // the last committed txid at the last listing
	found    []savepoint.Info   // the savepoints of this store, sorted by txid
}

// holder is a savepoint that needs entries of the ledger.
type holder struct {
	name   string
	txid   batch.Txid // it needs the entries after this txid
	chain  string
	making bool // it is still in progress
}

// listingMaxAge is how long a listing stays valid.
const listingMaxAge = 10 * time.Minute

// newHoldings watches the default location of savepoints, next to the data directory, and that of scheduled ones.
func newHoldings(p *plan.Plan, dir string, log hclog.Logger) *holdings {
	s := &holdings{pipeline: p.Name, dir: dir, log: log}
	s.places = []string{filepath.Join(filepath.Dir(dir), names.Savepoints)}
	if to := p.Savepoints.To; to != "" {
		s.places = append(s.places, to)
	}
	return s
}

// needing lists, by txid, the savepoints that need an entry before keep.
func (s *holdings) needing(v *ledgerView, keep batch.Txid) ([]holder, error) {
	making, err := savepoint.InMaking(s.dir) // first: the listing then finds any savepoint that leaves this list
	if err != nil {
		return nil, fmt.Errorf("the savepoints in progress, which may depend on the ledger, can't be listed: %w", err)
	}
	for _, was := range s.making {
		if !slices.ContainsFunc(making, was.Same) {
			s.listedAt = time.Time{}
		}
	}
	s.making = making
	if age := v.now.Sub(s.listedAt); s.listedAt.IsZero() || keep > s.upTo || age < 0 || age >= listingMaxAge {
		if err := s.listAll(v); err != nil {
			return nil, fmt.Errorf("the savepoints, which may depend on the ledger, can't be listed: %w", err)
		}
	}
	all := make([]holder, 0, len(s.found)+len(making))
	for i := range s.found {
		all = append(all, holder{name: s.found[i].Name, txid: s.found[i].Txid, chain: s.found[i].Chain})
	}
	for _, m := range making {
		switch {
		case m.Begun: // its txid is not known yet
			all = append(all, holder{name: "one that is being made", txid: v.first - 1, making: true})
		case holds(m.Made):
			all = append(all, holder{name: m.Name, txid: m.Txid, chain: m.Chain, making: true})
		}
	}
	sorting.Stable(all, func(a, b holder) int { return cmp.Compare(a.txid, b.txid) })
	needing := all[:0]
	for _, h := range all {
		if h.txid >= keep {
			break
		}
		ok, err := ledgerContinues(v, &h)
		if err != nil {
			return nil, err
		}
		if ok {
			needing = append(needing, h)
		}
	}
	return needing, nil
}

// ledgerContinues reports whether the ledger continues a savepoint: it holds every later entry, in the same history.
func ledgerContinues(v *ledgerView, h *holder) (bool, error) {
	switch {
	case h.txid+1 < v.first || h.txid > v.last:
		return false, nil
	case h.txid < v.first: // its own entry isn't needed
		return true, nil
	}
	e, err := v.entry(h.txid)
	return fmt.Sprintf("%016x", e.Chain) == h.chain, err
}

// holds reports whether a savepoint made for this reason keeps ledger entries.
func holds(r savepoint.Reason) bool { return r == savepoint.ByHand || r == savepoint.BySchedule }

func (s *holdings) listAll(v *ledgerView) error {
	var found []savepoint.Info
	for _, where := range s.places {
		all, err := s.list(v.ctx, where)
		if err != nil {
			return err
		}
		found = append(found, all...)
	}
	if len(found) > 0 {
		id, err := v.db.Identity(v.ctx)
		if err != nil {
			return err
		}
		found = slices.DeleteFunc(found, func(i savepoint.Info) bool {
			return i.Identity != id || !holds(i.Made)
		})
	}
	sorting.Stable(found, func(a, b savepoint.Info) int { return cmp.Compare(a.Txid, b.Txid) })
	s.found = found
	s.listedAt = v.now
	s.upTo = v.last
	return nil
}

// list returns the savepoints in one location. It skips those that cannot be restored.
func (s *holdings) list(ctx context.Context, where string) ([]savepoint.Info, error) {
	place, err := savepoint.Open(ctx, where, s.pipeline)
	if err != nil {
		return nil, err
	}
	all, err := place.List(ctx)
	if err != nil && unusable(err) {
		s.log.Warn("a savepoint can't be used: the ledger isn't kept for it", "place", place.String(), "error", err)
		err = nil
	}
	return all, errors.Join(err, place.Close())
}

// unusable reports whether the error of a listing concerns only savepoints that cannot be restored.
func unusable(err error) bool {
	if all, ok := err.(interface{ Unwrap() []error }); ok { // the result of errors.Join
		return !slices.ContainsFunc(all.Unwrap(), func(err error) bool { return !unusable(err) })
	}
	code := batch.CodeOf(err)
	return code == batch.CodeStoreDamaged || code == batch.CodeStoreForeign
}

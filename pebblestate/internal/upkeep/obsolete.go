package upkeep

import (
	"context"
	"sync"

	"github.com/tridentd/tridentd/internal/base/enc"
)

// A scan steps over tombstones and overwritten values until a compaction drops them. In a queue, these obsolete entries
// soon outnumber the rows. Compacting level 0 is not enough: they may be in the memtable, and a tombstone stays until it
// reaches the lowest table that overlaps it. So a state is compacted through all levels once its scans have wasted as
// much as that costs.

const (
	// minObsolete is the number of obsolete entries from which a scan is counted. Fewer cost less than its iterator.
	minObsolete = 32
	// maxAccounts bounds the accounts, of which those of dropped states would otherwise accumulate.
	maxAccounts = 1 << 14
)

// scanWaste is what the scans of each state have spent on obsolete entries since its last compaction.
type scanWaste struct {
	mu       sync.Mutex
	accounts map[string]int64 // by the key prefix of the state
	grown    map[string]bool  // the accounts that are worth comparing with the price again
}

// NoteObsolete counts the obsolete entries that a scan has stepped over in the state with the given key prefix.
func (u *Upkeep) NoteObsolete(prefix []byte, entries int64) {
	if entries >= minObsolete && u.scans.add(string(prefix), entries*StepBytes) {
		u.Wake()
	}
}

// add reports whether the account has reached another multiple of the lowest price.
func (s *scanWaste) add(prefix string, waste int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.accounts == nil || len(s.accounts) > maxAccounts {
		s.accounts = map[string]int64{}
		s.grown = map[string]bool{}
	}
	before := s.accounts[prefix]
	s.accounts[prefix] += waste
	if (before+waste)/CompactionBytes == before/CompactionBytes {
		return false
	}
	s.grown[prefix] = true
	return true
}

// takeGrown returns an account that has grown since it was last returned.
func (s *scanWaste) takeGrown() (prefix string, waste int64, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for prefix := range s.grown { // order: no result depends on compactions
		delete(s.grown, prefix)
		return prefix, s.accounts[prefix], true
	}
	return "", 0, false
}

func (s *scanWaste) reset(prefix string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.accounts, prefix)
	delete(s.grown, prefix)
}

// compactScanned compacts one state whose scans have paid for that, if there is any, and waits for the end.
func (w *worker) compactScanned(ctx context.Context, caughtUp bool) error {
	for {
		prefix, waste, ok := w.scans.takeGrown()
		if !ok {
			return nil
		}
		tables, _, err := w.survey()
		if err != nil {
			return err
		}
		rows := span{[]byte(prefix), enc.PrefixEnd([]byte(prefix))}
		cost := costThroughLevels(tables, rows, w.store.Layout)
		if waste < priceOf(cost, caughtUp) || !w.store.HasRoom(2*cost) {
			continue
		}
		w.store.Logger.Debug("compacting a state for scans", "bytes", cost, "caught_up", caughtUp)
		err = w.store.Guard(func() error { return w.store.Pebble.Compact(ctx, rows.first, rows.last, false) })
		w.scans.reset(prefix)
		w.Wake() // for the other accounts
		return err
	}
}

package cache

import (
	"bytes"
	"cmp"
	"context"
	"runtime"

	"github.com/tridentd/tridentd/state"
)

const (
	// loadedPerMiss is how many bytes of a shard may be loaded for each miss. Loading them takes about as long as one
	// read of data that is not in the processor's caches.
	loadedPerMiss = 768
	// failedLoadDelay is the factor by which a shard's misses must grow before a failed load is retried.
	failedLoadDelay = 8
	// roundsPerEstimate is how many calls of LoadShards use one estimate of the state's size.
	roundsPerEstimate = 16
	// maxMissedBytes bounds the writes that wait for the load of a shard.
	maxMissedBytes = 1 << 20
)

// missedWrites are copies of what commits write to a shard while it is being loaded.
type missedWrites struct {
	commits []missedCommit
	bytes   int
	lost    bool // some writes were not recorded
}

type missedCommit struct {
	number uint64 // the number of the commit's version
	writes []state.Write
}

func (m *missedWrites) add(number uint64, writes []state.Write) {
	for i := range writes {
		m.bytes += len(writes[i].Key) + len(writes[i].Value) + rowOverhead
	}
	if m.lost || m.bytes > maxMissedBytes {
		m.commits, m.lost = nil, true
		return
	}
	copies := make([]state.Write, len(writes))
	for i, w := range writes {
		copies[i] = state.Write{Op: w.Op, Key: bytes.Clone(w.Key), Value: bytes.Clone(w.Value)}
	}
	m.commits = append(m.commits, missedCommit{number, copies})
}

// room returns how much a load may take. The last eighth of the limit lets the resident shards grow.
func (r *Residency) room() int64 { return r.limit - r.limit/8 - r.used.Load() }

// Stored is the stored state from which a Cache loads its resident shards.
type Stored interface {
	// Bytes estimates the size of the state on disk.
	Bytes() int64
	// ShardBytes estimates the size of a shard on disk.
	ShardBytes(shard int) (int64, error)
	// ReadShard passes the rows of a shard in the current version to take, in order, until that returns false. The
	// arguments are valid only during the call. It returns the number of the version, and whether all rows were taken.
	ReadShard(ctx context.Context, shard int, take func(key, value []byte) bool) (version uint64, complete bool, _ error)
	// HoldCommits waits for a commit under way, and delays further ones until release is called. inUse is false if the
	// state has been dropped or replaced.
	HoldCommits() (inUse bool, release func())
}

// LoadShards loads the shards whose misses have cost as much as loading them will. If interrupted returns true, it
// leaves the rest to a later call. Calls must not overlap.
func (c *Cache) LoadShards(ctx context.Context, from Stored, interrupted func() bool) error {
	if !c.wanted.Swap(false) {
		return nil
	}
	if c.loadRounds%roundsPerEstimate == 0 {
		c.averageBytes = from.Bytes() / int64(c.shards.count)
	}
	c.loadRounds++
	statePaid := c.isStatePaid(from)
	for shard := range c.shards.all() {
		if interrupted() {
			c.want()
			return nil
		}
		if err := cmp.Or(ctx.Err(), c.loadIfPaid(ctx, from, shard, statePaid)); err != nil {
			return err
		}
	}
	return nil
}

// isStatePaid reports whether the misses of the shards that are due would pay for loading the whole state, as they
// usually do after a backlog. The sizes of single shards then do not matter.
func (c *Cache) isStatePaid(from Stored) bool {
	var misses int64
	for _, s := range c.shards.all() {
		s.mu.Lock()
		if s.isDue() {
			misses += int64(s.misses)
		}
		s.mu.Unlock()
	}
	affordable := min(misses*loadedPerMiss, c.budget.residency.room()/bytesPerStored)
	return c.averageBytes*int64(c.shards.count) <= affordable && from.Bytes() <= affordable // the average may be old
}

func (c *Cache) loadIfPaid(ctx context.Context, from Stored, shard int, statePaid bool) error {
	s := c.shards.get(shard)
	s.mu.Lock()
	due, misses := s.isDue(), s.misses
	s.mu.Unlock()
	if !due {
		return nil
	}
	affordable := min(int64(misses)*loadedPerMiss, c.budget.residency.room())
	// Estimating a shard's size costs several reads, so that waits until an average shard would be affordable.
	size := c.averageBytes
	if size <= affordable && !statePaid {
		var err error
		if size, err = from.ShardBytes(shard); err != nil {
			return err
		}
	}
	next := max(int(size/loadedPerMiss), 2*misses)
	if size <= affordable || statePaid {
		defer runtime.Gosched() // a batch may be waiting for this core
		loaded, err := c.LoadShard(ctx, from, shard)
		if err != nil || loaded {
			return err
		}
		next = failedLoadDelay * misses
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.due = next
	return nil
}

// LoadShard makes a shard resident. It reads the shard while commits continue, and then applies those commits.
func (c *Cache) LoadShard(ctx context.Context, from Stored, shard int) (loaded bool, err error) {
	s, missed := c.shards.get(shard), new(missedWrites)
	s.mu.Lock()
	s.loading = missed
	s.mu.Unlock()
	rows := new(sortedRows)
	room := c.budget.residency.room()
	asOf, complete, err := from.ReadShard(ctx, shard, func(key, value []byte) bool {
		if !rows.takes(key, value) || rows.bytes > room {
			return false
		}
		rows.add(key, value)
		return true
	})

	// Once no commit is in progress, every commit is either included in rows or recorded in missed.
	inUse, release := from.HoldCommits()
	defer release()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.loading = nil
	if err != nil || !complete || missed.lost || !inUse {
		return false, err
	}
	for _, commit := range missed.commits {
		if commit.number <= asOf {
			continue
		}
		if !rows.apply(c.budget.residency.merge, commit.writes) {
			return false, nil
		}
	}
	if n := len(missed.commits); n > 0 {
		asOf = max(asOf, missed.commits[n-1].number)
	}
	if rows.bytes > c.budget.residency.room() { // commits may have let other shards grow
		return false, nil
	}
	c.budget.residency.used.Add(rows.bytes)
	s.resident = true
	s.rows = *rows
	s.asOf = asOf
	s.due = s.misses
	s.forgetValues(c.budget)
	return true, nil
}

package spill

import (
	"errors"
	"sync/atomic"

	"github.com/tridentd/tridentd/batch"
)

// trialShare divides Limits.Ceiling into what all trials of a space may pin together.
const trialShare = 4

var errTrialTooLarge = batch.NewError(batch.Permanent, batch.CodeBatchTooLarge, "spill",
	errors.New("a step needs too much memory to run beside others"), "")

// trial is the part of a space that it does not share with its parent.
type trial struct {
	refused atomic.Bool

	// storage.mu guards these.
	pinned int64
	ended  bool
}

// Trial returns a space for work that can be repeated in s if it fails. It shares the file and the budget of s. It may
// pin only a little, and beyond that it fails alone, so it never causes s to be refused. It needs no Close.
func (s *Space) Trial() *Space {
	if s == nil {
		return nil
	}
	return &Space{storage: s.storage, trial: new(trial)}
}

// pinOnTrial changes what a trial pins, and refuses it if that is too much. The caller holds s.mu.
func (s *Space) pinOnTrial(n int64) {
	s.trial.pinned += n
	s.pinnedOnTrial += n
	ceiling := s.pool.limits.Ceiling
	if n > 0 && ceiling > 0 && s.pinnedOnTrial > min(ceiling/trialShare, ceiling-s.pinned.Load()) {
		s.trial.refused.Store(true)
	}
}

// EndTrial makes a trial act as its parent. kept says that its buffers are still in use, and so count for the parent.
// Either way, the runs that it had written before any failure can be read.
func (s *Space) EndTrial(kept bool) {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pinnedOnTrial -= s.trial.pinned
	if kept {
		s.pinned.Add(s.trial.pinned)
	}
	s.trial.ended = true
	s.trial.refused.Store(false)
}

// WrittenDirectly is Written without the bytes of the space's trials or parent.
func (s *Space) WrittenDirectly() int64 {
	if s == nil {
		return 0
	}
	return s.spilled.Load()
}

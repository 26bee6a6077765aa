package spill

import (
	"errors"
	"sync/atomic"

	"github.com/tridentd/tridentd/batch"
)

// All trials of a space together may pin 1/trialShare of Limits.Ceiling.
const trialShare = 4

var errTrialTooLarge = batch.NewError(batch.Permanent, batch.CodeBatchTooLarge, "spill",
	errors.New("a step needs too much memory to run beside others"), "")

// trial is the part of a space that it does not share with its parent.
type trial struct {
	refused atomic.Bool

	// storage.mu guards these.
	held, pinned int64
	ended        bool
}

// Trial returns a space for work that can be repeated in s if it fails. It shares the file and the budget of s. It may
// pin only a little, and beyond that it fails alone, so it never causes s to be refused. It needs no Close.
func (s *Space) Trial() *Space {
	if s == nil {
		return nil
	}
	return &Space{storage: s.storage, trial: new(trial)}
}

// holdOnTrial changes what a trial holds, and refuses it if it pins too much. The caller holds s.mu.
func (s *Space) holdOnTrial(n, pinned int64) {
	s.trial.held += n
	s.trial.pinned += pinned
	s.pinnedOnTrial += pinned
	ceiling := s.pool.limits.Ceiling
	if pinned > 0 && ceiling > 0 && s.pinnedOnTrial > min(ceiling/trialShare, ceiling-s.pinned.Load()) {
		s.trial.refused.Store(true)
	}
}

// IsRefusedTrial reports whether a trial has tried to pin too much, and has not been discarded yet.
func (s *Space) IsRefusedTrial() bool { return s != nil && s.trial.refused.Load() }

// AcceptTrial makes a trial act as its parent, for which its buffers then count. Its work may still be running. If the
// trial has been refused, it changes nothing and returns false.
func (s *Space) AcceptTrial() bool {
	if s == nil {
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.trial.refused.Load() {
		return false
	}
	s.pinnedOnTrial -= s.trial.pinned
	s.pinned.Add(s.trial.pinned)
	s.trial.ended = true
	return true
}

// DiscardTrial ends a trial whose accounts are no longer used, and returns their memory to the pool. The runs that it
// had written before any failure can be read again.
func (s *Space) DiscardTrial() {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.closed {
		s.held -= s.trial.held
		s.pool.held.Add(-s.trial.held)
	}
	s.pinnedOnTrial -= s.trial.pinned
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

package kafkasink

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/sink"
)

// routing returns a cluster whose sink deletes keys in the topics that its records choose.
func routing(t *testing.T) *electing {
	e := newElecting(t)
	e.cfg.Routed = true
	e.cfg.Deletes = true
	return e
}

// savedNote returns what a sink saves, or nil if its note has not changed.
func (e *electing) savedNote(s *Sink) (saved []byte) {
	e.must(producer{s}.SaveNote(func(note []byte) error {
		saved = note
		return nil
	}))
	return saved
}

// restarted returns a claimed sink that has a note.
func (e *electing) restarted(note []byte) *Sink {
	s, err := New(e.cfg)
	e.must(err)
	e.t.Cleanup(func() { s.Close(e.t.Context()) })
	e.must(producer{s}.RestoreNote(note, true))
	e.epoch++
	_, err = s.Claim(e.t.Context(), e.epoch)
	e.must(err)
	return s
}

func (e *electing) deleteRouted(s *Sink) {
	_, err := kadm.NewClient(s.client).DeleteTopic(e.t.Context(), "routed")
	e.must(err)
}

func TestANoteIsSavedUntilThatSucceeds(t *testing.T) {
	e := routing(t)
	s := e.claimed()
	e.must(e.send(s, 1, "routed"))
	full := errors.New("the disk is full")
	if err := (producer{s}).SaveNote(func([]byte) error { return full }); !errors.Is(err, full) {
		t.Fatalf("got %v", err)
	}
	note := e.savedNote(s)
	if note == nil {
		t.Fatal("the note is not saved again")
	}
	s = e.restarted(note)
	e.must(e.send(s, 2, "routed"))
	if again := e.savedNote(s); again != nil {
		t.Errorf("it saves %s after %s", again, note)
	}
}

func TestAMissingTopicStaysInTheNoteOnlyIfItHadOutput(t *testing.T) {
	for _, written := range []bool{false, true} {
		e := routing(t)
		s := e.claimed()
		_, err := s.watch.keyPartitions(t.Context(), s.client, "routed")
		e.must(err)
		if written {
			e.must(e.send(s, 1, "routed"))
		}
		e.savedNote(s)
		e.deleteRouted(s)
		e.must(s.watch.checkTopics(t.Context(), s.client))
		want := map[bool]string{false: "{}", true: ""}[written]
		if got := e.savedNote(s); string(got) != want {
			t.Errorf("with output %t, it saves %q, want %q", written, got, want)
		}
	}
}

// The process ends before it saves the outcome of a topic's first batch.
func TestARecreationIsALossOnlyIfTheFirstBatchHasCommitted(t *testing.T) {
	for _, commits := range []bool{false, true} {
		e := routing(t)
		s := e.claimed()
		e.must(s.Prepare(t.Context(), e.keyed(1, "routed")))
		note := e.savedNote(s)
		if commits {
			e.must(s.Commit(t.Context()))
		} else { // another batch gets the txid
			e.must(s.Abort(t.Context()))
			e.must(s.Prepare(t.Context(), &sink.Output{Txid: 1, Epoch: e.epoch, Chain: 99}))
			e.must(s.Commit(t.Context()))
		}
		e.deleteRouted(s)
		_, err := kadm.NewClient(s.client).CreateTopic(t.Context(), 2, 1, nil, "routed")
		e.must(err)

		s = e.restarted(note)
		if err := s.watch.Loss(); errors.Is(err, sinkport.ErrRecreated) != commits {
			t.Errorf("with a commit %t: %v", commits, err)
		}
		e.must(s.Forget(t.Context()))
		e.must(e.send(s, 2, "routed"))
	}
}

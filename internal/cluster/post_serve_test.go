package cluster

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/cluster/fabric"
)

// answering is a recipient that calls a function for each question, and leaves it unanswered.
type answering struct {
	recipient
	asked func()
}

func (a *answering) answer(context.Context, subject, []byte) ([]byte, error) {
	a.asked()
	return nil, errNotYet
}

func TestRepetitionOfAQuestionIsIgnoredWhileItIsBeingAnswered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPost(fabric.Options{Slots: 2}, nil)
		question := append(enc.AppendUvarint(enc.AppendUint64(nil, 7), uint64(p.answers)), byte(askSeed))
		r := new(answering)
		ask := func() { p.serve(t.Context(), nil, r, enc.NewReader(question)) }
		var calls atomic.Int64
		r.asked = func() {
			if calls.Add(1) == 1 {
				ask()
			}
		}
		ask()
		synctest.Wait()
		if n := calls.Load(); n != 1 {
			t.Fatalf("the answer was computed %d times at once", n)
		}
		ask()
		synctest.Wait()
		if calls.Load() != 2 {
			t.Error("a later repetition was ignored, although the first answer may have been lost")
		}
	})
}

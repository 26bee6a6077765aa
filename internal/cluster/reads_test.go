package cluster

import (
	"bytes"
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/delay"
	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/cluster/fabric"
	"github.com/tridentd/tridentd/internal/cluster/share"
	"github.com/tridentd/tridentd/internal/runtime/query"
)

// movingSlot is a recipient that answers once it is restored.
type movingSlot struct {
	recipient
	restored time.Time
	work     time.Duration // of a read
	busy     time.Time     // until then, a read has to wait for other work
}

func (s *movingSlot) answer(ctx context.Context, _ subject, request []byte) ([]byte, error) {
	switch {
	case time.Now().Before(s.restored):
		return nil, errNotYet
	case bytes.Equal(request, share.Ping()):
		return nil, nil
	}
	return request, delay.Sleep(ctx, max(s.work, time.Until(s.busy)))
}

func TestReadsDuringAHandover(t *testing.T) {
	type outcome struct {
		answered bool
		after    time.Duration // on the test's own clock
	}
	const s = time.Second
	for name, c := range map[string]struct {
		restore, work      time.Duration
		noMaster, internal bool
		reads              []outcome
	}{
		"a quick handover": {restore: s, reads: []outcome{{true, askAgain}, {true, 0}}},
		"a slow handover": {restore: 4*s + slowRead/2, reads: []outcome{
			{false, slowRead + handoverGrace}, {false, 2 * slowRead}, {false, 2 * slowRead}, {true, 0},
		}},
		"a slow read":           {work: 15 * s, reads: []outcome{{true, 15 * s}}},
		"no master":             {work: 15 * s, noMaster: true, reads: []outcome{{false, slowRead + handoverGrace}}},
		"the engine's own read": {restore: 15 * s, internal: true, reads: []outcome{{true, 16 * s}}},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := newPost(fabric.Options{Slots: 1}, nil)
			p.local[0] = &address{recipient: &movingSlot{restored: time.Now().Add(c.restore), work: c.work}}
			r := &slotReads{absentUntil: make([]time.Time, 1), hasMaster: func() bool { return !c.noMaster }}
			r.ask = func(ctx context.Context, slot int, request []byte) ([]byte, error) {
				return p.ask(ctx, slot, askRows, request)
			}
			ctx := t.Context()
			if !c.internal {
				ctx = query.NewBudget(0).Enter(ctx)
			}
			for i, want := range c.reads {
				began := time.Now()
				_, err := r.read(ctx, 0, []byte("rows"))
				if got := (outcome{err == nil, time.Since(began)}); got != want {
					t.Errorf("%s, read %d: got %+v with the error %v, want %+v", name, i, got, err, want)
				}
				if err != nil && (batch.KindOf(err) != batch.Transient || pgerror.CodeOf(err) != pgerror.SerializationFailure) {
					t.Errorf("%s, read %d: clients do not retry %v", name, i, err)
				}
			}
		})
	}
}

func TestABusySlotIsWaitedForUntilTheClientsTimeout(t *testing.T) {
	for name, c := range map[string]struct {
		busy, timeout, ends time.Duration
		answered            bool
	}{
		"within the timeout": {busy: 2*askLimit + time.Second, timeout: 3 * askLimit, ends: 2*askLimit + time.Second, answered: true},
		"beyond the timeout": {busy: time.Hour, timeout: 3*askLimit + time.Second, ends: 3*askLimit + time.Second},
		"without a timeout":  {busy: time.Hour, ends: askLimit},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			p := newPost(fabric.Options{Slots: 1}, nil)
			p.local[0] = &address{recipient: &movingSlot{busy: began.Add(c.busy)}}
			r := &slotReads{absentUntil: make([]time.Time, 1), hasMaster: func() bool { return true }}
			r.ask = func(ctx context.Context, slot int, request []byte) ([]byte, error) {
				return p.ask(ctx, slot, askRows, request)
			}
			ctx := query.NewBudget(0).Enter(t.Context())
			if c.timeout > 0 {
				var cancel context.CancelFunc
				ctx, cancel = context.WithTimeout(ctx, c.timeout)
				defer cancel()
			}
			_, err := r.read(ctx, 0, []byte("rows"))
			if took := time.Since(began); (err == nil) != c.answered || took != c.ends {
				t.Errorf("%s: the read ends after %s with the error %v", name, took, err)
			}
		})
	}
}

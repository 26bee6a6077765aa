package cluster

import (
	"bytes"
	"context"
	"sync/atomic"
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
}

func (s *movingSlot) answer(ctx context.Context, _ subject, request []byte) ([]byte, error) {
	switch {
	case time.Now().Before(s.restored):
		return nil, errNotYet
	case bytes.Equal(request, share.Ping()):
		return nil, nil
	}
	return request, delay.Sleep(ctx, s.work)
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
				return p.askWithoutLimit(ctx, slot, askRows, request)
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

// lossyMember is a directMember that can be cut off from all others.
type lossyMember struct {
	directMember
	cutOff atomic.Bool
}

func (m *lossyMember) Send(inbox int, message []byte) {
	if !m.cutOff.Load() {
		m.directMember.Send(inbox, message)
	}
}

// slowSlot is a recipient that answers pings at once, and takes an hour for any other request.
type slowSlot struct {
	recipient
	began   atomic.Int64
	stopped chan time.Time // receives when the work on a request ends
}

func (s *slowSlot) answer(ctx context.Context, _ subject, request []byte) ([]byte, error) {
	if bytes.Equal(request, share.Ping()) {
		return nil, nil
	}
	s.began.Add(1)
	err := delay.Sleep(ctx, time.Hour)
	s.stopped <- time.Now()
	return request, err
}

func TestASlowSlotIsAwaitedWhileItAnswersPings(t *testing.T) {
	const (
		s = time.Second
		// The last ping before cutAt is sent at lastPing, and the last repetition of the request at lastRepetition.
		cutAt, lastPing, lastRepetition = 61 * s, 60*s + slowRead, 60 * s
	)
	for name, c := range map[string]struct {
		local, internal, noMaster, isCutOff bool
		timeout                             time.Duration
		ends, workEnds                      time.Duration // the read succeeds if it ends after an hour
	}{
		"a client's read":             {ends: time.Hour, workEnds: time.Hour},
		"a client's local read":       {local: true, ends: time.Hour, workEnds: time.Hour},
		"the engine's read":           {internal: true, ends: time.Hour, workEnds: time.Hour},
		"the engine's local read":     {internal: true, local: true, ends: time.Hour, workEnds: time.Hour},
		"a long timeout":              {timeout: 2 * time.Hour, ends: time.Hour, workEnds: time.Hour},
		"the client gives up":         {timeout: 45 * s, ends: 45 * s, workEnds: 45 * s},
		"the client gives up locally": {local: true, timeout: 45 * s, ends: 45 * s, workEnds: 45 * s},
		"the engine has no master":    {internal: true, noMaster: true, ends: askLimit, workEnds: askLimit},
		"a client is cut off": {
			isCutOff: true, ends: lastPing + 2*handoverGrace, workEnds: lastRepetition + askLimit,
		},
		"the engine is cut off": {
			internal: true, isCutOff: true, ends: lastPing + askLimit, workEnds: lastRepetition + askLimit,
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			member := &lossyMember{directMember: directMember{inboxes: map[int]func([]byte){}}}
			open := func() *post {
				p := newPost(fabric.Options{Slots: 1}, nil)
				if err := p.open(t.Context(), member); err != nil {
					t.Fatal(err)
				}
				return p
			}
			owner := open()
			slot := &slowSlot{stopped: make(chan time.Time, 1000)}
			stop, err := owner.listen(t.Context(), 0, 1, slot)
			if err != nil {
				t.Fatal(err)
			}
			defer stop()
			reader := owner
			if !c.local {
				reader = open()
			}
			r := &slotReads{absentUntil: make([]time.Time, 1), hasMaster: func() bool { return !c.noMaster }}
			r.ask = func(ctx context.Context, slot int, request []byte) ([]byte, error) {
				return reader.askWithoutLimit(ctx, slot, askRows, request)
			}
			ctx := t.Context()
			if !c.internal {
				ctx = query.NewBudget(0).Enter(ctx)
			}
			if c.timeout > 0 {
				var cancel context.CancelFunc
				ctx, cancel = context.WithTimeout(ctx, c.timeout)
				defer cancel()
			}
			time.AfterFunc(cutAt, func() { member.cutOff.Store(c.isCutOff) })

			began := time.Now()
			_, err = r.read(ctx, 0, []byte("rows"))
			if took := time.Since(began); took != c.ends || (err == nil) != (c.ends == time.Hour) {
				t.Errorf("%s: the read ends after %s with the error %v, want %s", name, took, err, c.ends)
			}
			if took := (<-slot.stopped).Sub(began); took != c.workEnds {
				t.Errorf("%s: the slot works for %s, want %s", name, took, c.workEnds)
			}
			// A repetition may cross the answer, and is then withdrawn.
			synctest.Wait()
			if running := int(slot.began.Load()) - 1 - len(slot.stopped); running != 0 {
				t.Errorf("%s: the slot still works on %d requests", name, running)
			}
		})
	}
}

// Package fabrictest checks the contract of fabric.Fabric.
package fabrictest

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/cluster/fabric"
	"github.com/tridentd/tridentd/txstate"
	"github.com/tridentd/tridentd/txstate/txstatetest"
)

// Slots is the number of slots of the suite's clusters.
const Slots = 2

// patience bounds every wait.
const patience = 2 * time.Minute

// Open connects a new process to a cluster that does not exist before the first call. impatient asks for a short
// session timeout: such a process is only meant to be refused. A slash separates the fingerprint from the version.
type Open func(slots int, fingerprint string, impatient bool) fabric.Fabric

// Run runs the suite. It calls cluster once for each of its parallel subtests.
func Run(t *testing.T, cluster func(*testing.T) Open) {
	for name, test := range map[string]func(suite){
		"Assignment": suite.assignment, "OtherPlan": suite.otherPlan, "Messages": suite.messages,
		"Listeners": suite.listeners, "SeparateSlots": suite.separateSlots, "Rollout": suite.rollout,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(suite{t, cluster(t)})
		})
	}
	t.Run("SlotJournal", func(t *testing.T) {
		t.Parallel()
		txstatetest.RunJournal(t, func(t *testing.T) txstatetest.JournalFixture {
			s := suite{t, cluster(t)}
			open := func(bool) txstate.Journal {
				j, err := s.process().Slot(Slots - 1)
				s.must(err)
				return j
			}
			return txstatetest.JournalFixture{Open: open, Stall: func(txstate.Lease) {}, Preemptive: true}
		})
	})
}

type suite struct {
	*testing.T
	open Open
}

func (s suite) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s suite) connect(slots int, fingerprint string, impatient bool) fabric.Fabric {
	f := s.open(slots, fingerprint, impatient)
	s.Cleanup(f.Close)
	return f
}

func (s suite) process() fabric.Fabric { return s.connect(Slots, "plan", false) }

func (s suite) journal(j txstate.Journal, err error) txstate.Journal {
	s.Helper()
	s.must(err)
	s.Cleanup(func() { _ = j.Close(context.WithoutCancel(s.Context())) })
	return j
}

// Worker is a member that leaves when its test ends.
type Worker struct {
	fabric.Member
	// Quit makes the worker leave before its test ends.
	Quit func()
	t    *testing.T
}

// Join joins a cluster.
func Join(t *testing.T, f fabric.Fabric) Worker {
	t.Helper()
	m, err := f.Join(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	quit := sync.OnceFunc(func() { m.Leave(context.WithoutCancel(t.Context())) })
	t.Cleanup(quit)
	return Worker{Member: m, Quit: quit, t: t}
}

// Owns waits until the worker has n slots, and returns them.
func (w Worker) Owns(n int) []int {
	w.t.Helper()
	for {
		if slots, _ := w.Assigned(); len(slots) == n {
			return slots
		}
		Receive(w.t, w.Changed())
	}
}

// Inbox starts a listener that can hold 1,000 messages.
func (w Worker) Inbox(inbox int) (messages <-chan []byte, stop func()) {
	w.t.Helper()
	c := make(chan []byte, 1000)
	stop, err := w.Listen(w.t.Context(), inbox, func(m []byte) { c <- m })
	if err != nil {
		w.t.Fatal(err)
	}
	return c, stop
}

// Receive returns the next value of a channel, and fails the test if there is none.
func Receive[T any](t *testing.T, c <-chan T) (v T) {
	t.Helper()
	select {
	case v = <-c:
	case <-time.After(patience):
		t.Fatal("nothing was received")
	}
	return v
}

// Expect checks the next message of an inbox.
func Expect(t *testing.T, inbox <-chan []byte, want string) {
	t.Helper()
	if got := Receive(t, inbox); string(got) != want {
		t.Fatalf("received %.40q, want %.40q", got, want)
	}
}

// assignment has workers come and go while the master holds its lease.
func (s suite) assignment() {
	ctx := s.Context()
	first := s.process()
	second := s.process()
	ledger := s.journal(first.Ledger())
	lease, err := ledger.Acquire(ctx, false)
	s.must(err)
	a := Join(s.T, first)
	a.Owns(Slots)
	b := Join(s.T, second)
	mine, theirs := a.Owns(Slots/2), b.Owns(Slots/2)
	if all := slices.Sorted(slices.Values(slices.Concat(mine, theirs))); !slices.Equal(all, []int{0, 1}) {
		s.Errorf("the workers have %v and %v", mine, theirs)
	}
	s.must(a.Confirm(ctx, mine[0]))
	if err := a.Confirm(ctx, theirs[0]); err == nil || batch.KindOf(err) != batch.Transient {
		s.Errorf("confirming another worker's slot: %v", err)
	}
	if _, err := s.journal(second.Ledger()).Acquire(ctx, false); batch.CodeOf(err) != batch.CodeLockHeld {
		s.Errorf("a second master: %v", err)
	}
	b.Quit()
	a.Owns(Slots)
	s.must(lease.(txstate.Confirming).Confirm(ctx))
	s.must(ledger.Replace(ctx, txstatetest.MarkAt(1), txstatetest.ImageOf("a")))
}

// rollout has a second version take over, and then a worker of that version give up.
func (s suite) rollout() {
	ctx := s.Context()
	old := s.connect(Slots, "plan/old", false)
	first := s.connect(Slots, "plan/new", false)
	stands := func(f fabric.Fabric, w Worker, want fabric.Standing) {
		s.Helper()
		for f.Standing() != want {
			Receive(s.T, w.Changed())
		}
	}
	a := Join(s.T, old)
	lease, err := s.journal(old.Ledger()).Acquire(ctx, false)
	s.must(err)
	b := Join(s.T, first)
	stands(first, b, fabric.Uncounted)
	first.Offer(fabric.Offer{Checked: true})
	if first.Standing() == fabric.Waiting {
		s.Error("the worker is said to wait, although it completes its version")
	}
	stands(first, b, fabric.Next)
	stands(old, a, fabric.Leaving)
	a.Owns(Slots)
	s.must(lease.(txstate.Confirming).Confirm(ctx))

	old.Yield()
	b.Owns(Slots)
	stands(old, a, fabric.Waiting)
	Receive(s.T, lease.Lost())
	_, err = s.journal(first.Ledger()).Acquire(ctx, false)
	s.must(err)

	first.Offer(fabric.Offer{Checked: true, Unfit: true})
	first.SetMemo("tables")
	second := s.connect(Slots, "plan/new", false)
	Join(s.T, second).Owns(Slots)
	if second.Memo() != "tables" || old.Memo() != "" {
		s.Errorf("the new worker has the memo %q, and the one of another version %q", second.Memo(), old.Memo())
	}
	b.Owns(0)
	a.Owns(0)
}

func (s suite) otherPlan() {
	ctx := s.Context()
	w := Join(s.T, s.process())
	var wg sync.WaitGroup
	refused := func(code batch.Code, try func() error) {
		wg.Go(func() {
			if err := try(); batch.CodeOf(err) != code || batch.KindOf(err) != batch.Permanent {
				s.Errorf("got %v, want the permanent error %s", err, code)
			}
		})
	}
	for _, f := range []fabric.Fabric{s.connect(Slots, "other", true), s.connect(Slots+1, "plan", true)} {
		refused(batch.CodePlanChanged, func() error { _, err := f.Join(ctx); return err })
	}
	for fingerprint, code := range map[string]batch.Code{"other": batch.CodePlanChanged, "": batch.CodeLockHeld} {
		ledger := s.journal(s.connect(Slots, fingerprint, true).Ledger())
		refused(code, func() error { _, err := ledger.Acquire(ctx, false); return err })
	}
	wg.Wait()
	s.must(w.Confirm(ctx, w.Owns(Slots)[0]))
	w.Quit()
	Join(s.T, s.connect(Slots, "other", false)).Owns(Slots)
}

// messages has two workers send to one inbox at once, in sizes around the usual limits.
func (s suite) messages() {
	a, b := Join(s.T, s.process()), Join(s.T, s.process())
	last := fabric.Options{Slots: Slots}.Inboxes() - 1
	inbox, _ := a.Inbox(last)
	random := rand.NewChaCha8([32]byte{})
	var want [][]byte
	for _, size := range []int{0, 1, 24, 1<<20 - 512, 1 << 20, 2_500_000, 100} {
		for _, w := range []Worker{a, b} {
			m := make([]byte, size)
			_, _ = random.Read(m)
			want = append(want, bytes.Clone(m))
			w.Send(last, m)
		}
	}
	b.Quit() // sends what is queued
	for len(want) > 0 {
		got := Receive(s.T, inbox)
		i := slices.IndexFunc(want, func(m []byte) bool { return bytes.Equal(m, got) })
		if i < 0 {
			s.Fatalf("received %d bytes that were not sent", len(got))
		}
		want = slices.Delete(want, i, i+1)
	}
}

// listeners starts and stops listeners while another one receives.
func (s suite) listeners() {
	a, b := Join(s.T, s.process()), Join(s.T, s.process())
	steady, _ := a.Inbox(0)
	witness, _ := b.Inbox(1)
	var stopped []<-chan []byte
	for i := range 5 {
		text := fmt.Sprint("message ", i)
		b.Send(1, []byte("early"))
		Expect(s.T, witness, "early")
		b.Send(0, []byte(text))
		inbox, stop := a.Inbox(1)
		b.Send(1, []byte(text))
		for _, c := range []<-chan []byte{steady, inbox, witness} {
			Expect(s.T, c, text)
		}
		stop()
		stopped = append(stopped, inbox)
	}
	for _, inbox := range stopped {
		if len(inbox) > 0 {
			s.Errorf("a stopped listener received %q", <-inbox)
		}
	}
	select {
	case err := <-a.Broken():
		s.Error(err)
	default:
	}
}

// separateSlots claims all slots at once. None may fence another, or see its records.
func (s suite) separateSlots() {
	ctx, f := s.Context(), s.process()
	var journals []txstate.Journal
	var wg sync.WaitGroup
	for slot := range Slots {
		j := s.journal(f.Slot(slot))
		journals = append(journals, j)
		wg.Go(func() {
			if _, err := j.Acquire(ctx, false); err != nil {
				s.Error(err)
			}
		})
	}
	wg.Wait()
	for slot, j := range journals {
		s.must(j.Replace(ctx, txstatetest.MarkAt(1), txstatetest.ImageOf(fmt.Sprint(slot))))
	}
	other := s.process()
	for slot := range Slots {
		txstatetest.Holds(s.T, s.journal(other.Slot(slot)), 1, fmt.Sprint(slot))
	}
}

package txstatetest

import (
	"context"
	"errors"
	"iter"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/txstate"
)

// JournalFixture gives the conformance suite access to one journal that does not exist yet.
type JournalFixture struct {
	// Open returns the journal as a new process sees it. expiring asks for a lease that Stall can end quickly.
	Open func(expiring bool) txstate.Journal
	// Stall lets a lease expire without its holder noticing, as if the process were paused.
	Stall func(txstate.Lease)
	// Preemptive says that Acquire holds no election, and takes the lock from its holder.
	Preemptive bool
}

// RunJournal checks the contract of txstate.Journal. It calls fixture once for each of its parallel subtests.
func RunJournal(t *testing.T, fixture func(*testing.T) JournalFixture) {
	for name, test := range map[string]func(journalTest){
		"OneOfMany":          journalTest.oneOfMany,
		"FencedLeader":       journalTest.fencedLeader,
		"AppendOutOfOrder":   journalTest.appendOutOfOrder,
		"ImageDuringWrites":  journalTest.imageDuringWrites,
		"InterruptedImage":   journalTest.interruptedImage,
		"LargeAndLaterWrite": journalTest.largeAndLaterWrite,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(journalTest{t, fixture(t)})
		})
	}
}

// MarkAt returns a mark whose fields all depend on the offset, and use their highest bits.
func MarkAt(offset int64) txstate.Mark {
	return txstate.Mark{Journal: 1<<63 + 1, Offset: offset, Stamp: -uint64(offset), Txid: batch.Txid(offset)}
}

// ImageOf returns an image with one record for each text.
func ImageOf(texts ...string) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		for _, text := range texts {
			if !yield([]byte(text), nil) {
				return
			}
		}
	}
}

// Contents returns the records of a view's image and of the writes after it, separated by spaces.
func Contents(v txstate.JournalView) (string, error) {
	return joined(v.Image(), v.Writes(v.Head().Image))
}

func joined(all ...iter.Seq2[[]byte, error]) (string, error) {
	var texts []string
	for _, records := range all {
		for record, err := range records {
			if err != nil {
				return "", err
			}
			texts = append(texts, string(record))
		}
	}
	return strings.Join(texts, " "), nil
}

// Holds checks a journal's Contents, and that it ends at MarkAt(end).
func Holds(t *testing.T, j txstate.Journal, end int64, want string) {
	t.Helper()
	err := j.Read(t.Context(), func(v txstate.JournalView) error {
		got, err := Contents(v)
		if err == nil && (got != want || v.Head().End != MarkAt(end)) {
			t.Errorf("the journal holds %.40q up to %+v, want %.40q up to %d", got, v.Head().End, want, end)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

type journalTest struct {
	*testing.T
	fixture JournalFixture
}

func (t journalTest) must(err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (t journalTest) open(expiring bool) txstate.Journal {
	j := t.fixture.Open(expiring)
	t.Cleanup(func() { _ = j.Close(context.WithoutCancel(t.Context())) })
	return j
}

func (t journalTest) lead(expiring bool) (txstate.Journal, txstate.Lease) {
	t.Helper()
	j := t.open(expiring)
	l, err := j.Acquire(t.Context(), true)
	t.must(err)
	return j, l
}

func (t journalTest) add(j txstate.Journal, end int64, text string) error {
	return j.Append(t.Context(), MarkAt(end-1), MarkAt(end), []byte(text))
}

func (t journalTest) oneOfMany() {
	if t.fixture.Preemptive {
		t.lastOfMany()
		return
	}
	var leaders atomic.Int32
	var wg sync.WaitGroup
	for range 4 {
		j := t.open(false)
		wg.Go(func() {
			if _, err := j.Acquire(t.Context(), false); err == nil {
				leaders.Add(1)
			} else if batch.CodeOf(err) != batch.CodeLockHeld || !strings.Contains(err.Error(), "held by process") {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	if n := leaders.Load(); n != 1 {
		t.Errorf("%d leaders", n)
	}
}

func (t journalTest) lastOfMany() {
	first, _ := t.lead(false)
	second, _ := t.lead(false)
	last, _ := t.lead(false)
	for _, j := range []txstate.Journal{first, second} {
		if err := j.Replace(t.Context(), MarkAt(1), ImageOf("x")); batch.CodeOf(err) != batch.CodeLockLost {
			t.Errorf("a former holder's write: %v", err)
		}
	}
	t.must(last.Replace(t.Context(), MarkAt(1), ImageOf("a")))
	Holds(t.T, first, 1, "a")
}

func (t journalTest) fencedLeader() {
	ctx := t.Context()
	old, l := t.lead(true)
	t.must(l.Claim(ctx, 7))
	t.must(old.Replace(ctx, MarkAt(1), ImageOf("a")))
	t.fixture.Stall(l)
	successor, next := t.lead(false)
	if next.Epoch() != 7 {
		t.Errorf("epoch %d, want 7", next.Epoch())
	}
	for i, err := range []error{
		t.add(old, 2, "x"), old.Replace(ctx, MarkAt(2), ImageOf("x")), old.Fence(ctx), l.Claim(ctx, 9), l.Pass(ctx), l.Err(),
	} {
		if err == nil || batch.CodeOf(err) != batch.CodeLockLost {
			t.Errorf("call %d of the former leader: %v", i, err)
		}
	}
	t.must(l.Release(ctx))
	t.must(t.add(successor, 2, "b"))
	Holds(t.T, old, 2, "a b")
}

func (t journalTest) appendOutOfOrder() {
	j, _ := t.lead(false)
	t.must(j.Replace(t.Context(), MarkAt(1), ImageOf("a")))
	if err := t.add(j, 3, "x"); err == nil || batch.KindOf(err) != batch.Transient {
		t.Errorf("got %v, want a transient error", err)
	}
	t.must(j.Fence(t.Context()))
	t.must(t.add(j, 2, "b"))
	Holds(t.T, j, 2, "a b")
}

// imageDuringWrites replaces the image while a view is open and writes are appended.
func (t journalTest) imageDuringWrites() {
	ctx := t.Context()
	j, _ := t.lead(false)
	t.must(j.Replace(ctx, MarkAt(1), ImageOf("a")))
	t.must(t.add(j, 2, "b"))
	t.must(j.Read(ctx, func(v txstate.JournalView) error {
		t.must(t.add(j, 3, "c"))
		t.must(j.Replace(ctx, MarkAt(2), func(yield func([]byte, error) bool) {
			if yield([]byte("A"), nil) {
				t.must(t.add(j, 4, "d"))
				yield([]byte("B"), nil)
			}
		}))
		if got, err := Contents(v); err == nil && got != "a b" || err != nil && batch.KindOf(err) != batch.Transient {
			t.Errorf("the earlier view holds %q, %v; want its own records or a transient error", got, err)
		}
		return nil
	}))
	Holds(t.T, j, 4, "A B c d")
	Holds(t.T, t.open(false), 4, "A B c d")
}

func (t journalTest) interruptedImage() {
	ctx, cut := t.Context(), errors.New("cut off")
	j, _ := t.lead(false)
	interrupt := func(at int64) {
		err := j.Replace(ctx, MarkAt(at), func(yield func([]byte, error) bool) {
			if yield([]byte("x"), nil) {
				yield(nil, cut)
			}
		})
		if !errors.Is(err, cut) {
			t.Fatalf("got %v, want %v", err, cut)
		}
	}
	interrupt(5)
	t.must(t.open(false).Read(ctx, func(v txstate.JournalView) error {
		if h := v.Head(); !h.Empty() || h.End.Txid != 5 {
			t.Errorf("head %+v, want an empty one at txid 5", h)
		}
		return nil
	}))
	t.must(j.Replace(ctx, MarkAt(5), ImageOf("a")))
	interrupt(9)
	t.must(t.add(j, 6, "b"))
	Holds(t.T, t.open(false), 6, "a b")
}

// largeAndLaterWrite has a second process follow writes, one of which exceeds the usual limits of a message.
func (t journalTest) largeAndLaterWrite() {
	ctx, large := t.Context(), strings.Repeat("0123456789a", 200_000)
	j, _ := t.lead(false)
	follower := t.open(false)
	t.must(j.Replace(ctx, MarkAt(1), ImageOf("a")))
	for i, text := range []string{"b", large, "c"} {
		end := int64(i + 2)
		t.must(t.add(j, end, text))
		t.must(follower.Read(ctx, func(v txstate.JournalView) error {
			got, err := joined(v.Writes(end - 1))
			if err == nil && got != text {
				t.Errorf("write %d is %.40q, want %.40q", end, got, text)
			}
			return err
		}))
	}
	Holds(t.T, follower, 4, "a b "+large+" c")
}

package file

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/archive"
)

// noteStore keeps the notes of a source from one run to the next.
type noteStore struct {
	memoryArchive
	files  []archive.Unread
	writes int
	err    error // of each write
}

func (n *noteStore) start(t *testing.T, d logDir, s Source, saved map[batch.Partition]batch.Position) *run {
	em := unpolled(t, d.dir, s)
	em.source.notify = false
	em.attachArchive(archive.NewContext(t.Context(), archive.Link{
		Reader: func() archive.Reader { return &n.memoryArchive },
		Attach: func(archive.Source) {},
		Unread: n.files,
		SaveUnread: func(_ context.Context, files []archive.Unread) error {
			if n.err != nil {
				return n.err
			}
			n.files = files
			n.writes++
			return nil
		},
	}))
	return mustBegin(t, em, saved)
}

func (n *noteStore) expectAfterPolls(r *run, want string) {
	r.t.Helper()
	for range 2 {
		synctest.Wait()
		r.em.pollOnce()
	}
	if got := fmt.Sprint(n.files); got != want {
		r.t.Fatalf("stored %s, want %s", got, want)
	}
}

func TestUnreadBytesAreSavedUntilTheyCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := logDir{t, t.TempDir()}
		put(t, d.path("f"), "a\n")
		var notes noteStore
		r := notes.start(t, d, Paths("f"), nil)
		defer r.close()
		r.expect("a")
		notes.expectAfterPolls(r, "[]")
		appendFile(t, d.path("f"), "b")
		notes.expectAfterPolls(r, "[{f 0 1}]")
		notes.expectAfterPolls(r, "[{f 0 1}]")
		if notes.writes != 1 {
			t.Errorf("%d writes", notes.writes)
		}

		appendFile(t, d.path("f"), "\nc\n") // nothing plans these lines
		notes.expectAfterPolls(r, "[{f 0 2}]")
		r.expect("b", "c")
		notes.expectAfterPolls(r, "[]")
	})
}

func TestTheSourceFailsWhileItsNotesCannotBeStored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := logDir{t, t.TempDir()}
		put(t, d.path("f"), "a\n")
		var notes noteStore
		r := notes.start(t, d, Paths("f"), nil)
		defer r.close()
		r.expect("a")
		notes.err = errors.New("the disk is full")
		appendFile(t, d.path("f"), "b")
		notes.expectAfterPolls(r, "[]")
		if err := r.em.Err(); !errors.Is(err, notes.err) || batch.KindOf(err) != batch.Transient {
			t.Errorf("the source reports %v, want the transient error of the store", err)
		}

		notes.err = nil
		notes.expectAfterPolls(r, "[{f 0 1}]")
		d.must(r.em.Err())
	})
}

func TestGrowthIsNotedWhileOtherFilesFillTheMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := logDir{t, t.TempDir()}
		put(t, d.path("f"), "a\n")
		put(t, d.path("g"), "b\n")
		var notes noteStore
		r := notes.start(t, d, Paths("f", "g"), nil)
		defer r.close()
		r.drain()
		appendFile(t, d.path("g"), "c\n")
		notes.expectAfterPolls(r, "[{g 0 1}]")
		r.em.mu.Lock()
		r.em.source.ahead = 1
		r.em.mu.Unlock()
		appendFile(t, d.path("f"), "d\ne\n")
		notes.expectAfterPolls(r, "[{f 0 1} {g 0 1}]")
	})
}

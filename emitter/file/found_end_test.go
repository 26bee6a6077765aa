package file

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/emitter"
)

// openInOrder opens the files of a directory for a pipeline whose results depend on their order.
func openInOrder(t *testing.T, dir string) *run {
	t.Helper()
	return openInOrderAs(t, dir, emitter.Content{})
}

func openInOrderAs(t *testing.T, dir string, content emitter.Content) *run {
	t.Helper()
	source := Source{globs: []string{"*"}, content: content, tuning: quick}
	em, err := source.Open("src", emitter.Lines, emitter.Env{Dir: dir, OrderMatters: true})
	if err != nil {
		t.Fatal(err)
	}
	return mustBegin(t, em.(*Emitter), nil)
}

func TestFilesWhoseOrderMattersEachHoldTheWatermark(t *testing.T) {
	dir := t.TempDir()
	var want []string
	for i, n := range []int{900, 0, 1, 700, 800, 900, 2} { // more than may be read ahead
		var text strings.Builder
		for j := range n {
			want = append(want, fmt.Sprint(i, " ", j))
			text.WriteString(want[len(want)-1] + "\n")
		}
		put(t, filepath.Join(dir, fmt.Sprint(i)), text.String())
	}
	r := openInOrder(t, dir)
	defer r.close()
	r.expect(want...)
	if all := r.em.Status(); slices.ContainsFunc(all, func(st emitter.Status) bool { return st.Dormant }) {
		t.Errorf("a file is dormant: %+v", all)
	}
}

func TestAppendedRecordsDelayNoLaterFile(t *testing.T) {
	dir := t.TempDir()
	put(t, filepath.Join(dir, "a"), "a1\n")
	put(t, filepath.Join(dir, "b"), "b1\n")
	r := openInOrder(t, dir)
	defer r.close()
	r.expect("a1", "b1")
	appendFile(t, filepath.Join(dir, "a"), "a2\nhalf a ")
	r.expect("a2")
	appendFile(t, filepath.Join(dir, "b"), "b2\n")
	r.expect("b2")
	appendFile(t, filepath.Join(dir, "a"), "line\n")
	r.expect("half a line")
	if end := r.em.Status()[0].FoundEnd; end != 1 {
		t.Errorf("the file had one record when it was found, not %d", end)
	}
}

func TestAnUnfinishedObjectDelaysLaterFilesOnlyForSomePolls(t *testing.T) {
	dir := t.TempDir()
	put(t, filepath.Join(dir, "a"), `{"a":1}`+"\n"+`{"a":`)
	put(t, filepath.Join(dir, "b"), `{"b":1}`+"\n")
	r := openInOrderAs(t, dir, emitter.Content{JSON: true})
	defer r.close()
	r.expect(`{"a":1}`, `{"b":1}`)
	appendFile(t, filepath.Join(dir, "a"), "2}\n")
	r.expect(`{"a":2}`)
}

func TestALastLineWithoutItsEndComesBeforeLaterFiles(t *testing.T) {
	for _, content := range []emitter.Content{{}, {JSON: true}} {
		dir := t.TempDir()
		put(t, filepath.Join(dir, "a"), `{"a":1}`+"\n"+`{"a":2}`)
		put(t, filepath.Join(dir, "b"), `{"b":1}`+"\n"+`{"b":2}`)
		r := openInOrderAs(t, dir, content)
		r.expect(`{"a":1}`, `{"a":2}`, `{"b":1}`)
		r.until("end of the wait for the last file", func() bool { return r.em.Status()[1].FoundEnd == 1 })
		put(t, filepath.Join(dir, "c"), `{"c":1}`+"\n")
		r.expect(`{"b":2}`, `{"c":1}`)
		r.close()
	}
}

func TestAFileThatWasFoundWhileItWasCopiedComesBeforeLaterFiles(t *testing.T) {
	dir := t.TempDir()
	put(t, filepath.Join(dir, "a"), "first\n")
	r := openInOrder(t, dir)
	defer r.close()
	r.expect("first")
	const more = 5000 // than may be read ahead
	appendFile(t, filepath.Join(dir, "a"), strings.Repeat("a\n", more))
	put(t, filepath.Join(dir, "b"), "b\n")
	if _, err := r.em.LiveEnds(t.Context()); err != nil {
		t.Fatal(err)
	}
	r.expect(append(slices.Repeat([]string{"a"}, more), "b")...)
}

func TestAnEndThatAWorkerReportsLateDoesNotLetALaterFilePass(t *testing.T) {
	dir := t.TempDir()
	put(t, filepath.Join(dir, "a"), "first\n")
	source := Source{globs: []string{"*"}, tuning: quick}
	source.workers = 0 // the test takes the steps of a worker
	em, err := source.Open("src", emitter.Lines, emitter.Env{Dir: dir, OrderMatters: true})
	if err != nil {
		t.Fatal(err)
	}
	e := em.(*Emitter)
	r := mustBegin(t, e, nil)
	defer r.close()
	e.mu.Lock()
	f := e.pick()
	b, err := f.cut.cut(t.Context(), growing)
	if err != nil {
		t.Fatal(err)
	}
	e.acceptBlock(f, b)
	_, end := f.cut.cut(t.Context(), growing)
	e.mu.Unlock()

	appendFile(t, filepath.Join(dir, "a"), "second\n")
	put(t, filepath.Join(dir, "b"), "b\n")
	if _, err := e.LiveEnds(t.Context()); err != nil {
		t.Fatal(err)
	}
	e.mu.Lock()
	e.stopped(f, end, growing)
	if f.foundEnd != unknownEnd || f.ended {
		t.Errorf("the file counts as read: its boundary is %d, and ended is %t", f.foundEnd, f.ended)
	}
	e.mu.Unlock()
	e.wg.Go(e.read)
	r.expect("first", "second", "b")
}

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
	em, err := Source{globs: []string{"*"}, tuning: quick}.Open("src", emitter.Lines, emitter.Env{Dir: dir, OrderMatters: true})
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

func TestAnUnfinishedLineDelaysLaterFilesOnlyForSomePolls(t *testing.T) {
	dir := t.TempDir()
	put(t, filepath.Join(dir, "a"), "a1\nhalf a ")
	put(t, filepath.Join(dir, "b"), "b1\n")
	r := openInOrder(t, dir)
	defer r.close()
	r.expect("a1", "b1")
	appendFile(t, filepath.Join(dir, "a"), "line\n")
	r.expect("half a line")
}

package fswatch

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/fsnotify/fsnotify"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func watching(t *testing.T, path string) *Watcher {
	t.Helper()
	w := New()
	t.Cleanup(w.Close)
	if added, err := w.Watch([]string{path, path + ".missing"}); !added || err != nil {
		t.Fatalf("added %t, error %v", added, err)
	}
	return w
}

func await(w *Watcher, path string) {
	for range w.Changed() {
		if paths, _ := w.Take(); slices.Contains(paths, path) {
			return
		}
	}
}

func TestWatchersShareAFileUnderTheirOwnNames(t *testing.T) {
	file, link := filepath.Join(t.TempDir(), "file"), filepath.Join(t.TempDir(), "link")
	must(t, os.WriteFile(file, nil, 0o600))
	must(t, os.Symlink(file, link))
	a, b := watching(t, file), watching(t, link)
	if added, _ := b.Watch([]string{link}); added {
		t.Error("an unchanged path was watched again")
	}
	must(t, os.Truncate(file, 1))
	await(a, file)
	a.Close()
	must(t, os.Truncate(file, 2))
	await(b, link)
	b.Close()
	if shared.queue != nil {
		t.Error("the queue is open although nothing is watched")
	}
}

func TestMutedWritesAreReportedAfterwards(t *testing.T) {
	muted, other := filepath.Join(t.TempDir(), "muted"), filepath.Join(t.TempDir(), "other")
	must(t, os.WriteFile(muted, nil, 0o600))
	must(t, os.WriteFile(other, nil, 0o600))
	w := watching(t, muted)
	_, err := w.Watch([]string{muted, other})
	must(t, err)
	unmute := w.Mute([]string{muted})
	write := fsnotify.Event{Name: w.watched[muted].path, Op: fsnotify.Write}
	if !shared.deliver(write) || len(w.Changed()) > 0 {
		t.Error("a muted write was reported")
	}
	if shared.deliver(fsnotify.Event{Name: w.watched[other].path, Op: fsnotify.Write}) {
		t.Error("a write to another file was muted")
	}
	await(w, other)
	if shared.deliver(fsnotify.Event{Name: write.Name, Op: fsnotify.Rename}) {
		t.Error("a rename was muted")
	}
	await(w, muted)
	unmute()
	await(w, muted)
	if shared.deliver(write) {
		t.Error("the file is still muted")
	}
}

func TestMissedChangesAreReported(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	must(t, os.WriteFile(file, nil, 0o600))
	w := watching(t, file)
	for i := range 2 * maxPending {
		w.report(fmt.Sprint(i))
	}
	if paths, missed := w.Take(); len(paths) != maxPending || !missed {
		t.Errorf("%d paths, missed %t", len(paths), missed)
	}
	shared.overflowed()
	if _, missed := w.Take(); !missed {
		t.Error("an overflow was not reported")
	}
	if added, err := w.Watch([]string{file}); !added || err != nil {
		t.Errorf("renewing the watch: added %t, error %v", added, err)
	}
}

func TestAvailable(t *testing.T) {
	if !Available() {
		t.Error("not available")
	}
	synctest.Test(t, func(t *testing.T) {
		if Available() {
			t.Error("available under a fake clock")
		}
	})
}

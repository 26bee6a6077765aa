package pebblestate

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/cockroachdb/pebble/v2/vfs/vfstest"

	"github.com/tridentd/tridentd/batch"
)

// pagedSlots is a Remote whose rows fill several memtables of testOptions.
type pagedSlots struct{ Remote }

func (pagedSlots) Size(context.Context, Point, string) (Size, error) { return Size{}, nil }

func (pagedSlots) Copy(_ context.Context, _ Point, put PutRows) error {
	for page := range 4 {
		if err := put("s", []Row{{Key: fmt.Append(nil, page), Value: make([]byte, 100<<10)}}); err != nil {
			return err
		}
	}
	return nil
}

// A client removes the directory of its copy when it fails. Here that happens before each file that the copy creates,
// links or renames. Options.Fatal panics.
func TestRemovingACheckpointInProgressHarmsNothing(t *testing.T) {
	for _, placed := range []bool{false, true} {
		t.Run(fmt.Sprint("placed=", placed), func(t *testing.T) {
			root := t.TempDir()
			copies := filepath.Join(root, "copies")
			var countdown atomic.Int64
			tracked, listOpenFiles := vfstest.WithOpenFileTracking(vfs.Default)
			t.Cleanup(func() {
				var open strings.Builder
				listOpenFiles(&open)
				// A handle keeps its directory open. After an error, Pebble leaves a few other files to their finalizers.
				if strings.Contains(open.String(), "prepareAndOpenDirs") {
					t.Errorf("a failed copy has not been closed: %s", &open)
				}
			})
			o := testOptions(errorfs.Wrap(tracked, errorfs.InjectorFunc(func(op errorfs.Op) error {
				changesDir := op.Kind == errorfs.OpCreate || op.Kind == errorfs.OpLink || op.Kind == errorfs.OpRename ||
					op.Kind == errorfs.OpReuseForWrite || op.Kind == errorfs.OpOpenDir
				if changesDir && strings.HasPrefix(op.Path, copies) && countdown.Add(-1) == 0 {
					return os.RemoveAll(copies)
				}
				return nil
			})))
			o.Dir = filepath.Join(root, "words")
			o.Remote = pagedSlots{}
			db := mustOpen(t, o)
			defer mustClose(t, db)
			mustCommit(t, db, commitOf(1, setOf("s", o.Shards, set("k", "v"))))
			if placed {
				p := Placement{Generation: 1, Slots: 2, States: []string{"s"}, Seeded: true}
				if err := db.Place(t.Context(), p); err != nil {
					t.Fatal(err)
				}
			}
			failures := 0
			for step := int64(1); ; step++ {
				countdown.Store(step)
				dir := filepath.Join(copies, fmt.Sprint(step))
				_, err := db.Checkpoint(t.Context(), dir)
				mustCommit(t, db, commitOf(batch.Txid(step+1), setOf("local", o.Shards, add("n", 1))))
				if countdown.Load() > 0 {
					if err != nil {
						t.Fatalf("a copy that was left alone: %v", err)
					}
					break
				}
				if err == nil {
					continue // the removal came before the copy had any content, or after it was complete
				}
				failures++
				if _, err := os.Stat(dir); err == nil {
					t.Errorf("step %d: the failed copy remains", step)
				}
			}
			if failures < 5 {
				t.Errorf("only %d copies failed", failures)
			}
		})
	}
}

package executor

import (
	"context"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/runtime/exec"
)

func TestWritesToTheStoreCanBeWatched(t *testing.T) {
	w := newWorld(t)
	w.fill(4)
	var seen [][2]int // how many batches are recorded and committed, before and after each write
	watching := func(c *exec.Config) {
		look := func() {
			snap, err := c.DB.Store().Load(t.Context())
			if err != nil {
				t.Error(err)
			}
			seen = append(seen, [2]int{len(snap.Recorded), int(snap.Txid)})
		}
		c.Hooks.OnStore = func() func() {
			look()
			return look
		}
	}
	err := w.driven(vfs.NewMem(), watching, func(ctx context.Context, x *exec.Executor) error {
		b := &batch.Batch{Txid: 1, Attempt: batch.Attempt{Epoch: 1, N: 1}, Time: clock0}
		if _, err := x.Plan(ctx, b, false); err != nil {
			return err
		}
		if err := x.Process(ctx, b); err != nil {
			return err
		}
		if err := x.Record(ctx, b); err != nil {
			return err
		}
		defer x.Success(b)
		return x.Commit(ctx, []*batch.Batch{b})
	})
	if want := [][2]int{{0, 0}, {1, 0}, {1, 0}, {0, 1}}; err != nil || !slices.Equal(seen, want) {
		t.Errorf("the hook has seen %v, want %v; error %v", seen, want, err)
	}
}

func TestAClusterLearnsOfAStoredTableWhoseFileIsUnreadable(t *testing.T) {
	w := newWorld(t)
	w.fill(4)
	fs := vfs.NewMem()
	stored := w.once(fs).entries[0].Statics[0].Digest
	w.teams.read = func(context.Context, batch.Range) error { return errAway }
	var proposed []uint64
	err := w.driven(fs, func(c *exec.Config) {
		c.AcceptsTable = func(_ string, digest uint64) bool {
			proposed = append(proposed, digest)
			return true
		}
	}, func(context.Context, *exec.Executor) error { return nil })
	if err != nil || !slices.Equal(proposed, []uint64{stored}) {
		t.Errorf("the cluster has learned of the digests %x, want %x; error %v", proposed, stored, err)
	}
}

package inbox

import (
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/pebblestate"
)

// smallDisk reports the free space that a test has set.
type smallDisk struct {
	vfs.FS
	free atomic.Int64
}

func (d *smallDisk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{AvailBytes: uint64(d.free.Load())}, nil
}

func TestScratchFileLeavesSpaceToTheStore(t *testing.T) {
	const mb = 1 << 20
	disk := &smallDisk{FS: vfs.Default}
	disk.free.Store(1 << 30)
	db, err := pebblestate.Open(t.Context(), pebblestate.Options{Dir: t.TempDir(), FS: disk, Pipeline: "p", Shards: 1, CreateIfMissing: true})
	r := &rig{t: t, db: db}
	r.must(err)
	t.Cleanup(func() { r.must(db.Close()) })
	r.restart("a")
	page := make([]byte, mb)
	for spare, want := range map[int64]int64{15: 0, 50: 25} {
		disk.free.Store(pebblestate.DefaultMinFreeBytes + spare*mb)
		file, err := r.in.cfg.NewScratchFile()
		r.must(err)
		var written int64
		for ; written < spare; written++ {
			if _, err := file.Write(page); err != nil {
				break
			}
			disk.free.Add(-mb)
		}
		r.must(file.Close())
		if written != want {
			t.Errorf("the file has taken %d of %d MB, want %d", written, spare, want)
		}
	}
}

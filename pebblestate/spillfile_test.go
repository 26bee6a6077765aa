package pebblestate

import (
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/internal/base/spill"
)

// slowlyFreed is a file whose Close waits for a value.
type slowlyFreed struct {
	vfs.File
	proceed chan struct{}
}

func (f slowlyFreed) Close() error {
	<-f.proceed
	return nil
}

// deviceWithRoom has a fixed number of free bytes.
type deviceWithRoom struct {
	vfs.FS
	free uint64
}

func (d deviceWithRoom) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{AvailBytes: d.free}, nil
}

func TestALargeSpillFileIsFreedInTheBackgroundUnlessSpaceIsShort(t *testing.T) {
	for _, c := range []struct {
		size       int64
		free       uint64
		background bool
	}{
		{1 << 20, 8 << 30, false},
		{1 << 30, 8 << 30, true},
		{1 << 30, 1 << 30, false},
		{1 << 30, 3 << 30, false}, // the batch may have further files
	} {
		synctest.Test(t, func(t *testing.T) {
			file := slowlyFreed{proceed: make(chan struct{})}
			f := &SpillFile{file: file, opts: &Options{FS: deviceWithRoom{free: c.free}}, written: c.size}
			var returned atomic.Bool
			go func() { returned.Store(f.Close() == nil) }()
			synctest.Wait()
			if returned.Load() != c.background {
				t.Errorf("%+v: Close has returned: %t", c, returned.Load())
			}
			file.proceed <- struct{}{} // a deadlock if nothing closes the file
		})
	}
}

func TestAllSpillFilesOfABatchLeaveTheReserve(t *testing.T) {
	const room = 6 << 20
	device := &deviceWithRoom{FS: vfs.NewMem(), free: DefaultMinFreeBytes + room}
	var files []*SpillFile
	for range spill.MaxFiles {
		file, err := newSpillFile(&Options{FS: device, MinFreeBytes: DefaultMinFreeBytes})
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, file)
	}
	for i := 0; device.free > 0; i++ {
		n, err := files[i%len(files)].Write(make([]byte, 32<<10))
		if err != nil {
			break
		}
		device.free -= uint64(n)
	}
	if left := int64(device.free) - DefaultMinFreeBytes; left < 0 || left == room {
		t.Errorf("%d of %d bytes are left beyond the reserve", left, room)
	}
}

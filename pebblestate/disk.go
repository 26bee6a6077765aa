package pebblestate

import "context"

// diskSizer is a Remote that can estimate the disk space of the slots' rows.
type diskSizer interface {
	DiskBytes(ctx context.Context, at Point, name string) (int64, error)
}

// DiskBytes returns Pebble's estimate of the disk space that a state takes. It reads no rows, so its cost does not grow
// with the state. The estimate is of the database as it is now, not as of the snapshot: it counts compressed bytes,
// includes replaced and deleted rows until they are compacted, and lacks the writes that are still in the memtable.
func (s *Snapshot) DiskBytes(ctx context.Context, name string) (int64, error) {
	if r, at := s.remote(name); r != nil {
		if slots, ok := r.(diskSizer); ok {
			return slots.DiskBytes(ctx, at, name)
		}
		return 0, s.v.placement.refuse("read", "their size on disk is not known in "+s.db.opts.Dir)
	}
	t := s.v.states[name]
	if t == nil {
		return 0, nil
	}
	size, err := s.db.sizeOnDisk(t.prefix)
	return size.Bytes, err
}

package fill

import (
	"context"

	"github.com/cespare/xxhash/v2"

	"github.com/tridentd/tridentd/internal/base/enc"
)

// Digest is a digest of the rows of a state that does not depend on their order, so that rounds can update it.
type Digest struct {
	follower *follower
	Sum      uint64 // as of the last round
}

// NewDigest returns the step for a state.
func NewDigest(in Input) *Digest { return &Digest{follower: newFollower(in)} }

// Close releases the step's snapshot.
func (d *Digest) Close() error {
	d.follower.close()
	return nil
}

// Round brings Sum up to date.
func (d *Digest) Round(ctx context.Context) error {
	defer d.follower.end()
	if err := d.follower.begin(); err != nil {
		return err
	}
	var both []byte
	hash := func(key, row []byte) uint64 {
		if row == nil {
			return 0
		}
		both = append(enc.AppendBytes(both[:0], key), row...)
		return xxhash.Sum64(both)
	}
	return d.follower.read(ctx, 0, func(key, was, is []byte) error {
		d.Sum += hash(key, is) - hash(key, was)
		return nil
	})
}

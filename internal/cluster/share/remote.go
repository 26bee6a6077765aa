package share

import (
	"bytes"
	"context"
	"sync"
	"time"

	"github.com/tridentd/tridentd/internal/base/delay"
	"github.com/tridentd/tridentd/pebblestate"
)

// Home returns the shard that writes a row of a state, or UnknownHome.
type Home func(name string, key []byte) int

// UnknownHome is the home of a row that any slot may have.
const UnknownHome = -1

// remote reads the shares of all slots.
type remote struct {
	slots int
	home  Home
	ask   func(ctx context.Context, slot int, request []byte) ([]byte, error)
}

// NewRemote returns a reader of a cluster's rows. ask passes a request to a slot's Share.Serve, and must be safe for
// concurrent use. Shard s belongs to slot s % slots.
func NewRemote(
	slots int, home Home, ask func(ctx context.Context, slot int, request []byte) ([]byte, error),
) pebblestate.Remote {
	return &remote{slots, home, ask}
}

func (r *remote) fetch(ctx context.Context, slot int, q request) (page, error) {
	b, err := r.ask(ctx, slot, q.encode())
	if err != nil {
		return page{}, err
	}
	return decodeReply(b)
}

// each calls f for all slots concurrently. The first error cancels the other calls.
func (r *remote) each(ctx context.Context, f func(ctx context.Context, slot int) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var wg sync.WaitGroup
	for slot := range r.slots {
		wg.Go(func() {
			if err := f(ctx, slot); err != nil {
				cancel(err)
			}
		})
	}
	wg.Wait()
	return context.Cause(ctx)
}

// fetchAll returns each slot's reply to a request.
func (r *remote) fetchAll(ctx context.Context, q request) ([]page, error) {
	pages := make([]page, r.slots)
	return pages, r.each(ctx, func(ctx context.Context, slot int) (err error) {
		pages[slot], err = r.fetch(ctx, slot, q)
		return err
	})
}

// holdEvery is the time between two requests to keep a snapshot. Most reads end before the first.
const holdEvery = keepSuperseded / 4

// Hold makes all slots keep their snapshots of a point until release is called.
func (r *remote) Hold(at pebblestate.Point) (release func()) {
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	start := time.AfterFunc(holdEvery, func() {
		defer close(ended)
		// This fails only when release cancels ctx.
		_ = r.each(ctx, func(ctx context.Context, slot int) error { return r.holdSlot(ctx, slot, at) })
	})
	return func() {
		cancel()
		if !start.Stop() {
			<-ended
		}
	}
}

// holdSlot asks one slot to keep a snapshot, until ctx ends.
func (r *remote) holdSlot(ctx context.Context, slot int, at pebblestate.Point) error {
	for {
		_, _ = r.fetch(ctx, slot, request{op: opHold, at: at}) // a read that needs this slot reports the failure
		if err := delay.Sleep(ctx, holdEvery); err != nil {
			return err
		}
	}
}

// Get implements pebblestate.Remote.
func (r *remote) Get(ctx context.Context, at pebblestate.Point, name string, key []byte) ([]byte, bool, error) {
	var err error
	q, pages := request{op: opGet, at: at, cursor: cursor{state: name, key: key}}, make([]page, 1)
	if shard := r.home(name, key); shard != UnknownHome {
		pages[0], err = r.fetch(ctx, shard%r.slots, q)
	} else {
		pages, err = r.fetchAll(ctx, q)
	}
	for i := 0; err == nil && i < len(pages); i++ {
		if rows := pages[i].rows; len(rows) > 0 {
			return append([]byte{}, rows[0].Value...), true, nil
		}
	}
	return nil, false, err
}

// LastKey implements pebblestate.Remote.
func (r *remote) LastKey(ctx context.Context, at pebblestate.Point, name string) (last []byte, err error) {
	pages, err := r.fetchAll(ctx, request{op: opLastKey, at: at, cursor: cursor{state: name}})
	if err != nil {
		return nil, err
	}
	for i := range pages {
		if rows := pages[i].rows; len(rows) > 0 && bytes.Compare(rows[0].Key, last) > 0 {
			last = rows[0].Key
		}
	}
	return last, nil
}

// Size implements pebblestate.Remote.
func (r *remote) Size(ctx context.Context, at pebblestate.Point, name string) (sum pebblestate.Size, err error) {
	pages, err := r.fetchAll(ctx, request{op: opSize, at: at, cursor: cursor{state: name}})
	if err != nil {
		return sum, err
	}
	for i := range pages {
		size := pages[i].size
		sum.Bytes += size.Bytes
		if size.Keys < 0 || sum.Keys < 0 {
			sum.Keys = -1
		} else {
			sum.Keys += size.Keys
		}
	}
	return sum, nil
}

// DiskBytes returns the sum of pebblestate.Snapshot.DiskBytes over the slots.
func (r *remote) DiskBytes(ctx context.Context, at pebblestate.Point, name string) (sum int64, err error) {
	pages, err := r.fetchAll(ctx, request{op: opDiskBytes, at: at, cursor: cursor{state: name}})
	if err != nil {
		return 0, err
	}
	for i := range pages {
		sum += pages[i].size.Bytes
	}
	return sum, nil
}

// Copy implements pebblestate.Remote.
func (r *remote) Copy(ctx context.Context, at pebblestate.Point, put pebblestate.PutRows) error {
	var putting sync.Mutex
	return r.each(ctx, func(ctx context.Context, slot int) (err error) {
		for p := (page{more: true}); p.more && err == nil; {
			if p, err = r.fetch(ctx, slot, request{op: opDump, at: at, cursor: p.next}); err == nil {
				putting.Lock()
				err = p.putRows(put)
				putting.Unlock()
			}
		}
		return err
	})
}

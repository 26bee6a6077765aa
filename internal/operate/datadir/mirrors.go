package datadir

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/txstate"
)

// Mirrored returns the positions in the sources' consumer groups and in ZooKeeper. If some queries fail, it returns the
// other answers with the errors.
func Mirrored(ctx context.Context, t *Target) (groups, keeper []txstate.Shown, err error) {
	pl, env := t.Plan, quiet()
	var mu sync.Mutex
	var wg sync.WaitGroup
	errs := make([]error, len(pl.Sources)+1)
	for i, s := range pl.Sources {
		if s.Mirror == nil {
			continue
		}
		wg.Go(func() {
			all, err := readMirror(ctx, func() (txstate.Mirror, error) { return s.Mirror(env) })
			mu.Lock()
			defer mu.Unlock()
			groups = append(groups, all...)
			errs[i] = err
		})
	}
	if k := pl.Coordination; k != nil && k.Record != nil {
		wg.Go(func() {
			keeper, errs[len(pl.Sources)] = readMirror(ctx, func() (txstate.Mirror, error) { return k.Record(env) })
		})
	}
	wg.Wait()
	return groups, keeper, errors.Join(errs...)
}

func readMirror(ctx context.Context, open func() (txstate.Mirror, error)) (all []txstate.Shown, err error) {
	m, err := open()
	if err != nil || m == nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, closeMirror(ctx, m)) }()
	s, ok := m.(txstate.Showing)
	if !ok {
		return nil, nil
	}
	err = patiently(ctx, func() (err error) {
		all, err = s.Shown(ctx)
		return err
	})
	return all, err
}

// patiently retries f while a group's coordinator is unavailable, as it briefly is in a cluster that has just started.
func patiently(ctx context.Context, f func() error) error {
	const pause = 200 * time.Millisecond
	for {
		err := f()
		if batch.CodeOf(err) != batch.CodeGroupCoordinator || err == nil {
			return err
		}
		t := time.NewTimer(pause)
		select {
		case <-t.C:
		case <-ctx.Done():
			t.Stop()
			return err
		}
	}
}

// closeMirror closes a mirror, even if ctx has ended.
func closeMirror(ctx context.Context, m txstate.Mirror) error {
	closing, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	return m.Close(closing)
}

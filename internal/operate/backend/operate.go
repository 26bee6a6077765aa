package backend

import (
	"cmp"
	"context"
	"errors"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/tridentd/tridentd/internal/base/posting"
	"github.com/tridentd/tridentd/internal/operate/datadir"
	"github.com/tridentd/tridentd/internal/runtime/replay"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/savepoint"
	"github.com/tridentd/tridentd/txstate"
)

// Pause implements server.Operator.
func (b *Backend) Pause() { b.h.Pause() }

// Resume implements server.Operator.
func (b *Backend) Resume() { b.h.Resume() }

// Resync implements server.Resyncer.
func (b *Backend) Resync(ctx context.Context, tables []string) ([]string, error) {
	s := b.run
	sources, err := datadir.ReplicatedSources(s.Plan(), tables)
	if err != nil {
		return nil, forClient(err)
	}
	return sources, s.Resync(ctx, sources)
}

// DeleteKeys serves the route that deletes keys from a state.
func (b *Backend) DeleteKeys(ctx context.Context, state string, d server.KeyDeletion) (server.DeletedKeys, error) {
	return b.run.DeleteKeys(ctx, state, d)
}

// Post stores the records that a client has posted.
func (b *Backend) Post(ctx context.Context, r posting.Request) (posting.Receipt, error) {
	return b.run.Post(ctx, r)
}

// CompareTables implements server.TableComparer.
func (b *Backend) CompareTables(ctx context.Context, tables []string) (all []server.TableComparison, _ error) {
	s := b.run
	sources, err := datadir.ReplicatedSources(s.Plan(), tables)
	if err != nil {
		return nil, forClient(err)
	}
	verified, err := s.VerifyTables(ctx, sources)
	for _, v := range verified {
		all = append(all, server.TableComparison(v))
	}
	return all, err
}

// PauseMaster implements server.Worker.
func (b *Backend) PauseMaster(ctx context.Context, paused bool) error {
	return b.run.PauseMaster(ctx, paused)
}

// StandingBy implements server.Replica.
func (b *Backend) StandingBy() bool { return b.run.StandingBy() }

// ServesWhileMigrating serves the route readyz.
func (b *Backend) ServesWhileMigrating() bool { return b.run.ServesWhileMigrating() }

// Savepoints implements server.Operator.
func (b *Backend) Savepoints(ctx context.Context) (server.Savepoints, error) {
	place, err := b.target().Savepoints(ctx, "")
	if err != nil {
		return server.Savepoints{}, err
	}
	defer place.Close() //nolint:errcheck // it was only read
	out := server.Savepoints{Location: place.String(), Savepoints: []server.Savepoint{}}
	all, err := place.List(ctx)
	if err != nil {
		out.Error = server.ErrorStatusOf(err, time.Time{})
	}
	for i := len(all) - 1; i >= 0; i-- {
		out.Savepoints = append(out.Savepoints, savepointOf(&all[i]))
	}
	return out, nil
}

// CreateSavepoint implements server.Operator.
func (b *Backend) CreateSavepoint(ctx context.Context, name string) (server.Savepoint, error) {
	place, err := b.target().Savepoints(ctx, "")
	if err != nil {
		return server.Savepoint{}, err
	}
	defer place.Close() //nolint:errcheck // every write has been acknowledged
	info, err := datadir.CreateSavepoint(ctx, b.target(), place, name)
	return savepointOf(&info), forClient(err)
}

func savepointOf(i *savepoint.Info) server.Savepoint {
	return server.Savepoint{
		Name: i.Name, Txid: i.Txid, Created: i.Created.UTC(), Bytes: i.Bytes, Chain: i.Chain,
		Reason: cmp.Or(string(i.Made), "manual"),
	}
}

// verifier holds the latest verification.
type verifier struct {
	mu     sync.Mutex // guards the fields below
	latest server.Verification
	cancel func() // ends it and waits for that; nil before the first
}

func (v *verifier) update(f func(*server.Verification)) {
	v.mu.Lock()
	defer v.mu.Unlock()
	f(&v.latest)
}

// Verification implements server.Verifier.
func (b *Backend) Verification() (now server.Verification) {
	b.verifier.update(func(v *server.Verification) { now = *v })
	now.State = cmp.Or(now.State, "idle")
	return now
}

// StartVerifying implements server.Verifier.
func (b *Backend) StartVerifying() server.Verification {
	v := &b.verifier
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.latest.State == "running" {
		return v.latest
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	v.latest = server.Verification{State: "running", Started: time.Now().UTC()}
	v.cancel = func() {
		cancel()
		running.Wait()
	}
	running.Go(func() {
		defer cancel()
		v.run(ctx, *b.current().replays)
	})
	return v.latest
}

// CancelVerifying implements server.Verifier.
func (b *Backend) CancelVerifying() server.Verification {
	b.verifier.mu.Lock()
	cancel := b.verifier.cancel
	b.verifier.mu.Unlock()
	if cancel != nil {
		cancel()
	}
	return b.Verification()
}

func (v *verifier) run(ctx context.Context, t datadir.Target) {
	t.Notify = func(text string) {
		v.update(func(now *server.Verification) { now.Notes = append(slices.Clip(now.Notes), text) })
	}
	progress := func(o *replay.Options) func() {
		o.Begins = func(batches int64) { v.update(func(now *server.Verification) { now.Total += batches }) }
		o.Committed = func(e *txstate.Entry) {
			v.update(func(now *server.Verification) { now.Batches, now.Records = now.Batches+1, now.Records+e.Counts.Read })
		}
		return func() {}
	}
	// Half the cores are left to the pipeline.
	report, err := datadir.Verify(ctx, &t, datadir.ReplayOptions{Procs: max(1, runtime.GOMAXPROCS(0)/2), Progress: progress})
	v.update(func(now *server.Verification) {
		now.Ended = time.Now().UTC()
		switch different, ok := errors.AsType[*replay.Different](err); {
		case err == nil:
			now.State = "passed"
			now.From = report.From
			now.To = report.To
		case ctx.Err() != nil:
			now.State = "canceled"
		case ok:
			now.State, now.Difference = "different", different.Error()
		default:
			now.State, now.Error = "failed", server.ErrorStatusOf(t.Plan.Speller().Error(err), time.Time{})
		}
	})
}

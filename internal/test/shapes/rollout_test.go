package shapes

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/gen"
	"github.com/tridentd/tridentd/emitter/kafka"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate/kafkajournal"
)

func start(t *testing.T, p *engine.Pipeline, o engine.Options) *engine.Handle {
	t.Helper()
	h, err := engine.Start(t.Context(), p, o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = h.Wait() })
	return h
}

// fleet starts processes that share a journal.
type fleet struct {
	*service
	brokers []string
	slots   int
	dirs    []string // the data directory of each process
}

func newFleet(t *testing.T, slots int) *fleet {
	broker, err := kfake.NewCluster(kfake.NumBrokers(1))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(broker.Close)
	return &fleet{service: newService(t, 20), brokers: broker.ListenAddrs(), slots: slots}
}

// deploy starts a process whose source has the given number of rounds. A payment waits in a join for the next round,
// and is then collected. No version differs from another in its plan text.
func deploy[T version[T]](f *fleet, rounds int64, opts ...engine.PipelineOption) *engine.Handle {
	journal := kafkajournal.New(kafka.Config{Brokers: f.brokers, Timeout: time.Minute}).Lease(time.Minute)
	opts = append(opts, engine.WithLedger(engine.Ledger{In: journal}))
	if f.slots > 0 {
		opts = append(opts, engine.WithCluster(engine.Cluster{Slots: f.slots}))
	}
	p := engine.New("payments", opts...)
	records := gen.New(gen.Config{Count: rounds * f.round, Make: func(_ *batch.Rand, _ int32, n int64, r *batch.Record) {
		r.Value = f.paymentAt(n).json()
	}})
	in := engine.Map(engine.From(p, "in", records, codec.JSON[payment]()).EventTime(f.time, time.Hour), (*new(T)).of)
	previous := func(v T) int64 { return number(v) - f.round }
	waited := engine.Join(in, in, time.Hour, number[T], previous, func(a, _ T) T { return a }).Name("waited")
	engine.Aggregate(engine.GroupBy(waited, func(T) int64 { return 0 }), "all", agg.CollectOf("payments", self[T]))
	engine.Latest(in, "latest", number[T])
	dir := f.t.TempDir()
	f.dirs = append(f.dirs, dir)
	return start(f.t, p, engine.Options{DataDir: dir, Standby: f.slots == 0})
}

// await waits until a process answers with the results of so many rounds. No earlier answer may have a wrong value.
func await[T version[T]](f *fleet, h *engine.Handle, rounds int64) {
	f.t.Helper()
	f.poll(h, func() bool {
		all, _, _ := engine.ReadState[int64, []T](f.t.Context(), h, "all")
		latest, _, _ := engine.ReadState[int64, T](f.t.Context(), h, "latest")
		values := all[0]
		for _, v := range latest {
			values = append(values, v)
		}
		for _, v := range values {
			if want := v.of(f.paymentAt(number(v))); v.meaning() != want.meaning() {
				f.t.Fatalf("a reader gets %+v, want %+v", v, want)
			}
		}
		return int64(len(values)) == (2*rounds-1)*f.round
	})
}

func (f *fleet) poll(h *engine.Handle, done func() bool) {
	f.t.Helper()
	deadline := time.After(2 * time.Minute)
	for !done() {
		select {
		case <-h.Done():
			f.t.Fatalf("the process has stopped: %v", h.Wait())
		case <-deadline:
			f.t.Fatalf("timeout; status %q", h.Status().Reasons)
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// replace lets a new process take over. A cluster hands over automatically, and a standby when its leader stops.
func replace[T version[T]](f *fleet, old, next *engine.Handle, rounds int64) {
	f.t.Helper()
	if f.slots == 0 {
		f.poll(next, func() bool {
			rows, _, err := engine.ReadState[int64, T](f.t.Context(), next, "latest")
			if len(rows) > 0 {
				f.t.Fatalf("the standby reads the leader's rows as %v", rows)
			}
			return batch.CodeOf(err) == batch.CodeLoading
		})
		old.Drain()
	}
	await[T](f, next, rounds)
	old.Drain()
	if err := old.Wait(); err != nil && batch.CodeOf(err) != batch.CodePlanChanged {
		f.t.Fatal(err)
	}
}

func TestRollout(t *testing.T) {
	for name, slots := range map[string]int{"standby": 0, "cluster": 2} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFleet(t, slots)
			first := deploy[original](f, 2)
			await[original](f, first, 2)

			second := deploy[reordered](f, 3)
			replace[reordered](f, first, second, 3)

			refusal := deploy[reworked](f, 4).Wait()
			if batch.CodeOf(refusal) != batch.CodePlanChanged {
				t.Fatalf("a process without the migration gives %v", refusal)
			}
			await[reordered](f, second, 3)
			replace[reworked](f, second, deploy[reworked](f, 4, advised[reworked](t, refusal.Error())), 4)
		})
	}
}

// widened replaces original without a migration.
type widened struct {
	N, Cents, Fee int64
	Wallet        wallet
}

func (widened) of(p payment) widened { return widened{p.N, p.Cents, p.Fee, wallet{p.Balance, memo}} }
func (v widened) meaning() payment   { return payment{v.N, v.Cents, v.Fee, v.Wallet.balance(), 0} }

func TestNewMasterCanReplayFromTheChange(t *testing.T) {
	t.Run("migration", func(t *testing.T) { testReplayOfNewMaster[reordered](t, 1) })
	t.Run("compatible", func(t *testing.T) { testReplayOfNewMaster[widened](t, 0) })
}

// testReplayOfNewMaster rolls out a change that has the given number of ledger entries, and then replaces the master.
func testReplayOfNewMaster[T version[T]](t *testing.T, entries batch.Txid) {
	t.Parallel()
	f := newFleet(t, 2)
	first := deploy[original](f, 2)
	await[original](f, first, 2)
	_, last, err := engine.ReadState[int64, original](t.Context(), first, "latest")
	if err != nil {
		t.Fatal(err)
	}
	changed := last + entries
	awaitMaster := func(h *engine.Handle) { f.poll(h, func() bool { return h.Status().Ledger != nil }) }
	master := deploy[T](f, 3)
	awaitMaster(master)
	replace[T](f, first, master, 3)

	worker := deploy[T](f, 3)
	f.poll(worker, func() bool {
		_, err := os.Stat(filepath.Join(f.dirs[2], "payments", pebblestate.BasePath(changed)))
		return err == nil
	})
	master.Drain()
	awaitMaster(worker)
	if from := worker.Status().Ledger.ReplayFrom; from != changed+1 {
		t.Errorf("a replay begins at txid %d, want %d", from, changed+1)
	}
}

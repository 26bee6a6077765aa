package workers

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/emitter/kafka"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/runtime/deliver"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/deadletter"
	"github.com/tridentd/tridentd/sink/sinktest"
	"github.com/tridentd/tridentd/txstate/kafkajournal"
)

// parts is a divisible target that refuses some numbers. It keeps what each writer has written apart.
type parts struct {
	keyed bool
	fault func(writer, op string, done bool) error // may be nil

	mu       sync.Mutex
	byWriter map[string]*sinktest.Memory
}

func (*parts) Describe() string { return "memory" }

// Encode gives all numbers of a group the same key.
func (p *parts) Encode(v number, r *sink.Record) error {
	r.Value = []byte(strconv.Itoa(v.N))
	if p.keyed {
		r.Key = []byte{byte(v.N % groups)}
	}
	return nil
}

func (*parts) Router() (sink.Router, error) {
	return func(r *sink.Record) (uint64, bool) {
		if r.Key == nil {
			return 0, false
		}
		return uint64(r.Key[0]), true
	}, nil
}

func (p *parts) Open(_, name string, _ emitter.Env) (sink.Sink, error) {
	s, err := p.of(name).Open()
	return screened{s}, err
}

func (p *parts) of(writer string) *sinktest.Memory {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.byWriter == nil {
		p.byWriter = map[string]*sinktest.Memory{}
	}
	if p.byWriter[writer] == nil {
		p.byWriter[writer] = &sinktest.Memory{}
		if p.fault != nil {
			p.byWriter[writer].Fault = func(op string, done bool) error { return p.fault(writer, op, done) }
		}
	}
	return p.byWriter[writer]
}

// check requires that the writers hold each accepted number below count once, and that the slots have written those that
// bySlots selects. Each key must have gone to its own slot, in the order of each partition.
func (p *parts) check(t *testing.T, count int, bySlots func(n int) bool) {
	t.Helper()
	var got, want []int
	for writer, m := range p.byWriter {
		records, _ := m.Records(t.Context())
		_, slot, isSlot := strings.Cut(writer, ".slot-")
		last := map[int]int{}
		for _, r := range records {
			n, _ := strconv.Atoi(string(r.Value))
			lane := n % (groups * partitions)
			if isSlot != bySlots(n) || n < last[lane] || isSlot && p.keyed && slot != strconv.Itoa(n%groups%dividedSlots) {
				t.Fatalf("%s has written %d, after %d", writer, n, last[lane])
			}
			got, last[lane] = append(got, n), n
		}
	}
	for n := range count {
		if !refused(n) {
			want = append(want, n)
		}
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		t.Errorf("the destination holds %v, want %v", got, want)
	}
}

const dividedSlots = 3

func (s *site) reading(count int64, opts []engine.PipelineOption) (*engine.Pipeline, engine.Stream[number]) {
	p := engine.New("numbers", append(opts,
		engine.WithLedger(engine.Ledger{In: kafkajournal.New(kafka.Config{Brokers: s.brokers, Timeout: time.Minute}).Lease(time.Minute)}),
		engine.WithBatching(engine.Batching{MaxRecords: 40, RetryMin: time.Millisecond, RetryMax: 50 * time.Millisecond}),
		engine.DeadLetters(target[*deadletter.Letter]{func(l *deadletter.Letter) string { return string(l.Value) }, s.letters.Open}),
		engine.WithDeadLimit(engine.DeadLimit{Count: 1000}),
	)...)
	return p, engine.From(p, "in", numbers(count, 0), codec.JSON[number]())
}

// copying writes the numbers below count to the targets, which are named a, b and so on.
func (s *site) copying(count int64, opts []engine.PipelineOption, targets ...*parts) *engine.Pipeline {
	p, in := s.reading(count, opts)
	for i, to := range targets {
		engine.To(in, string(rune('a'+i)), to)
	}
	return p
}

func (s *site) catchUp(p *engine.Pipeline) error {
	return s.start(p, engine.Options{UntilCaughtUp: true, CheckDeterminism: 0.3}).Wait()
}

var onCluster = engine.WithCluster(engine.Cluster{Slots: dividedSlots})

func TestTheDelivererCanChangeBetweenRuns(t *testing.T) {
	t.Parallel()
	const step = 360
	s, keyed, keyless := newSite(t), &parts{keyed: true}, &parts{}
	bySlots := engine.DeliveredBySlots("a", "b")
	for i, opts := range [][]engine.PipelineOption{{bySlots}, {onCluster, bySlots}, {onCluster}, {onCluster, bySlots}} {
		if err := s.catchUp(s.copying(int64(i+1)*step, opts, keyed, keyless)); err != nil {
			t.Fatalf("run %d: %v", i, err)
		}
		for _, p := range []*parts{keyed, keyless} { // a bounded run ends only when everything is delivered
			p.check(t, (i+1)*step, func(n int) bool { return n/step%2 == 1 })
		}
	}
	var letters []string
	for n := range 4 * step {
		if refused(n) {
			letters = append(letters, slices.Repeat([]string{fmt.Sprintf(`{"n":%d}`, n)}, 2)...)
		}
	}
	s.expect("dead letters", &s.letters, letters)
}

func TestANewOwnerFinishesCommittedOutput(t *testing.T) {
	t.Parallel()
	const first, all = 120, 360 // one batch, and three
	var refusing, lostReply atomic.Bool
	var committing atomic.Int32
	out := &parts{keyed: true, fault: func(writer, op string, done bool) error {
		switch {
		case writer == "a.slot-0" && op == "commit" && done && !lostReply.Swap(true):
			return errors.New("the reply was lost")
		case writer != "a.slot-1" || done || !refusing.Load():
		case op == "commit":
			committing.Add(1)
			return errors.New("the transaction has timed out")
		case op == "prepare" && committing.Load() > 0:
			return batch.NewError(batch.Permanent, batch.CodeBadRecord, "", errors.New("the table has changed"), "")
		}
		return nil
	}}
	s := newSite(t)
	refusing.Store(true)
	err := s.catchUp(s.copying(first, []engine.PipelineOption{onCluster, engine.DeliveredBySlots("a")}, out))
	if batch.CodeOf(err) != batch.CodeBadRecord || !strings.Contains(err.Error(), "the slot keeps its output") {
		t.Fatalf("after a refusal of committed output: %v", err)
	}

	if err := s.catchUp(s.withoutSink(all)); !errors.Is(err, deliver.ErrUndelivered) {
		t.Fatalf("without the sink: %v", err)
	}

	// The next worker has an empty directory, and its master must not deliver before the slots have finished.
	refusing.Store(false)
	if err := s.catchUp(s.copying(all, []engine.PipelineOption{onCluster}, out)); err != nil {
		t.Fatal(err)
	}
	out.check(t, all, func(n int) bool { return n < first })
}

// withoutSink is a cluster's pipeline that no longer has the sink a.
func (s *site) withoutSink(count int64) *engine.Pipeline {
	p, in := s.reading(count, []engine.PipelineOption{onCluster})
	engine.To(in, "other", &parts{})
	return p
}

func TestASinkCanBeRemovedAfterAGracefulStop(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	delivering := s.copying(120, []engine.PipelineOption{onCluster, engine.DeliveredBySlots("a")}, &parts{})
	for _, p := range []*engine.Pipeline{delivering, s.withoutSink(240)} {
		if err := s.catchUp(p); err != nil {
			t.Fatal(err)
		}
	}
}

func TestTheMasterFinishesABatchThatItHasBegunToDeliver(t *testing.T) {
	t.Parallel()
	const first, all = 120, 360
	var broken atomic.Bool
	holding, lacking := &parts{}, &parts{fault: func(_, op string, _ bool) error {
		if op == "commit" && broken.Load() {
			return batch.NewError(batch.Permanent, batch.CodeUnauthorized, "", errors.New("not now"), "")
		}
		return nil
	}}
	s := newSite(t)
	broken.Store(true)
	if err := s.catchUp(s.copying(first, nil, holding, lacking)); batch.CodeOf(err) != batch.CodeUnauthorized {
		t.Fatal(err)
	}
	broken.Store(false)
	if err := s.catchUp(s.copying(all, []engine.PipelineOption{onCluster, engine.DeliveredBySlots("a", "b")}, holding, lacking)); err != nil {
		t.Fatal(err)
	}
	for _, p := range []*parts{holding, lacking} {
		p.check(t, all, func(n int) bool { return n >= first })
	}
}

// forget makes the destination lose what one writer has committed.
func (p *parts) forget(writer string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.byWriter, writer)
}

var bySlotsOnCluster = []engine.PipelineOption{onCluster, engine.DeliveredBySlots("a")}

func TestARestartDoesNotHideThatASlotsOutputIsLost(t *testing.T) {
	t.Parallel()
	s, out := newSite(t), &parts{keyed: true}
	if err := s.catchUp(s.copying(240, bySlotsOnCluster, out)); err != nil {
		t.Fatal(err)
	}
	out.forget("a.slot-1")
	for range 2 {
		if err := s.catchUp(s.copying(360, bySlotsOnCluster, out)); !errors.Is(err, deliver.ErrMissing) {
			t.Fatalf("the run ends with %v", err)
		}
	}

	// The remedy.
	p, in := s.reading(360, []engine.PipelineOption{onCluster, engine.DeliveredBySlots("renamed")})
	engine.To(in, "renamed", out)
	if err := s.catchUp(p); err != nil {
		t.Fatal(err)
	}
}

func TestASinkThatLacksASlotsOutputIsNotSettled(t *testing.T) {
	t.Parallel()
	s, out := newSite(t), &parts{keyed: true}
	h := s.start(s.copying(120, bySlotsOnCluster, out), engine.Options{})
	s.await("the output", func() bool { return out.of("a.slot-1").Held().Txid == 1 })
	out.forget("a.slot-1")
	h.Drain()
	if !errors.Is(h.Wait(), deliver.ErrMissing) {
		t.Fatalf("the run ends with %v", h.Wait())
	}
}

// held is a destination that fails one kind of call by slots until it is released.
type held struct {
	parts
	op atomic.Value // a string
}

func holding(op string) *held {
	h := &held{}
	h.op.Store(op)
	h.keyed, h.fault = true, func(writer, op string, done bool) error {
		if writer != "a" && !done && op == h.op.Load() {
			return errors.New("the destination is down")
		}
		return nil
	}
	return h
}

// share starts a worker, and waits until it has restored a slot of a cluster whose master is running.
func (s *site) share(p *engine.Pipeline, master *engine.Handle) *engine.Handle {
	s.t.Helper()
	ready := func(workers int) func() bool {
		return func() bool {
			owners := map[string]bool{}
			for _, slot := range master.Cluster().Slots {
				owners[slot.Worker] = true
				if slot.Phase != "ready" {
					return false
				}
			}
			return len(owners) == workers && master.Status().Epoch > 0
		}
	}
	s.await("the master", ready(1))
	h := s.start(p, engine.Options{Worker: "other"})
	s.await("a slot on the other worker", ready(2))
	return h
}

func TestAWorkerWithAnotherDestinationStopsAndWritesNothing(t *testing.T) {
	t.Parallel()
	const count = 120
	s, right, wrong := newSite(t), holding("prepare"), &parts{keyed: true}
	master := s.start(s.copying(count, bySlotsOnCluster, &right.parts), engine.Options{})
	s.await("the master", func() bool { return len(master.Status().InFlight) > 0 })
	other := s.start(s.copying(count, bySlotsOnCluster, wrong), engine.Options{Worker: "other"})
	s.await("a slot on the other worker", func() bool {
		wrong.mu.Lock()
		defer wrong.mu.Unlock()
		return len(wrong.byWriter) > 0
	})
	right.op.Store("")
	s.await("the batch", func() bool { return master.Status().Txid == 1 })
	other.Drain()
	if !errors.Is(other.Wait(), deliver.ErrMissing) {
		t.Fatalf("the other worker ends with %v", other.Wait())
	}
	s.stop(master)
	right.check(t, count, func(int) bool { return true })
	wrong.check(t, 0, func(int) bool { return true })
}

// awaitUndelivered waits until a worker says that a slot of it cannot deliver.
func (s *site) awaitUndelivered(h *engine.Handle) {
	s.t.Helper()
	s.await("a failed delivery", func() bool { return strings.Contains(strings.Join(h.Status().Reasons, ""), "cannot deliver txid 1") })
}

// claims returns the epochs with which the slots have last claimed the destination. Each new owner raises one.
func (p *parts) claims() (epochs [dividedSlots]batch.Epoch) {
	for slot := range epochs {
		epochs[slot] = p.of(fmt.Sprint("a.slot-", slot)).Held().Epoch
	}
	return epochs
}

func TestSlotsStayWhileTheirSinkIsDown(t *testing.T) {
	t.Parallel()
	const count = 120
	s, out := newSite(t), holding("commit")
	h := s.start(s.copying(count, bySlotsOnCluster, &out.parts), engine.Options{})
	s.awaitUndelivered(h)
	before := out.claims()
	out.op.Store("")
	s.stop(h)
	if out.claims() != before {
		t.Errorf("the slots' epochs have changed from %v to %v", before, out.claims())
	}
	out.check(t, count, func(int) bool { return true })
}

func TestAReadFailsWhileItsSlotCannotDeliver(t *testing.T) {
	t.Parallel()
	s, out := newSite(t), holding("commit")
	p, in := s.reading(40, bySlotsOnCluster)
	engine.To(in, "a", &out.parts)
	engine.Aggregate(engine.GroupBy(in, func(v number) int { return v.N % groups }, "g"), "totals", agg.Count[number]("n"))
	h := s.start(p, engine.Options{})
	s.awaitUndelivered(h)
	s.await("the commit", func() bool { return h.Status().Txid >= 1 })
	read := func() error {
		snap, err := h.Snapshot()
		if err != nil {
			return err
		}
		defer snap.Close()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		for _, err := range snap.Scan(ctx, "totals", nil, nil) {
			if err != nil {
				return err
			}
		}
		return nil
	}

	if err := read(); batch.CodeOf(err) != batch.CodeUnavailable || !strings.Contains(err.Error(), "cannot be delivered") {
		t.Errorf("while the sink is down, the read ends with %v", err)
	}
	out.op.Store("")
	s.await("a read after the outage", func() bool { return read() == nil })
	s.stop(h)
}

func TestWorkersThatStopTogetherFinishTheirOutput(t *testing.T) {
	t.Parallel()
	const count = 120
	s, out := newSite(t), holding("prepare")
	master := s.start(s.copying(count, bySlotsOnCluster, &out.parts), engine.Options{})
	other := s.share(s.copying(count, bySlotsOnCluster, &out.parts), master)
	out.op.Store("commit")
	s.awaitUndelivered(other)
	before := out.claims()
	master.Drain()
	other.Drain()
	out.op.Store("")
	if err := errors.Join(master.Wait(), other.Wait()); err != nil || out.claims() != before {
		t.Errorf("the slots' epochs have changed from %v to %v; error %v", before, out.claims(), err)
	}
	out.check(t, count, func(int) bool { return true })
}

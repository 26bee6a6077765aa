package calling

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"testing"

	"github.com/tridentd/tridentd/admin"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/engine/enginetest"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/replay"
	"github.com/tridentd/tridentd/replay/replaytest"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/sinktest"
)

// crashing returns a sink that takes the first batch, and then ends the run before the store has committed it.
func crashing() *sinktest.Memory {
	crashed := false
	return &sinktest.Memory{Fault: func(op string, done bool) error {
		if crashed || !done || op != "commit" {
			return nil
		}
		crashed = true
		return batch.NewError(batch.Permanent, batch.CodeUnauthorized, op, errors.New("crash"), "")
	}}
}

// The answers take several writes of the store, and several steps of a cluster.
func TestARecordedBatchIsFinishedWithoutTheService(t *testing.T) {
	for name, deploy := range deployments {
		t.Run(name, func(t *testing.T) {
			opts := deploy(t)
			out := crashing()
			s := &service{padding: 400 << 10}
			dir := t.TempDir()
			expectError(t, try(t, scoring(s.ask, out.Open, opts...), dir), batch.CodeUnauthorized, "crash")
			delivered := serialsIn(t, out)
			expect(t, "delivered", len(delivered), 60)
			if opts != nil { // another machine takes over
				dir = t.TempDir()
			}
			expect(t, "state", run(t, scoring(stopped, out.Open, opts...), in(dir), "serials"), delivered)
			expect(t, "sink", serialsIn(t, out), delivered)
			verify(t, scoring(stopped, out.Open, opts...), dir)
		})
	}
}

func TestKeepOutputAsksOnlyForNewKeys(t *testing.T) {
	out := crashing()
	s := new(service)
	dir := t.TempDir()
	expectError(t, try(t, scoring(s.ask, out.Open), dir), batch.CodeUnauthorized, "crash")
	p := engine.New("test")
	results := engine.Call(numbers(p, 60), "risk", func(n int64) int64 { return n % 8 }, s.ask, score)
	keep(results, "serials")
	engine.To(results, "out", target(out.Open))
	must(admin.KeepOutput(t.Context(), admin.Target{Pipeline: p, DataDir: dir}, admin.KeepOptions{}))
	must(0, try(t, p, dir))
	verify(t, p, dir)
	expect(t, "keys", s.keys, []int64{0, 1, 2, 3, 4, 5, 6, 7})
}

// picky refuses the row of the number 13.
type picky struct{ sink.Sink }

func (p picky) Screen(ctx context.Context, out *sink.Output, _ int) ([]sink.Refusal, error) {
	i := 0
	for _, r := range out.All() {
		if bytes.HasPrefix(r.Value, []byte(`{"N":13,`)) {
			return []sink.Refusal{{Index: i, Cause: "unlucky"}}, nil
		}
		i++
	}
	return nil, p.Prepare(ctx, out)
}

func TestABatchThatIsComputedAgainKeepsItsAnswers(t *testing.T) {
	for _, name := range []string{"alone", "cluster"} {
		t.Run(name, func(t *testing.T) {
			opts := append(deployments[name](t), skipping, inThreeBatches)
			out := new(sinktest.Memory)
			open := func() (sink.Sink, error) { return picky{must(out.Open())}, nil }
			s := new(service)
			o := engine.Options{DataDir: t.TempDir(), CheckDeterminism: 1}
			serials := run(t, scoring(s.ask, open, opts...), o, "serials")
			expect(t, "answers", len(s.keys), 3*7)
			delete(serials, 13)
			expect(t, "sink", serialsIn(t, out), serials)
			verify(t, scoring(stopped, open, opts...), o.DataDir)
		})
	}
}

func TestAnImpureKeyIsFound(t *testing.T) {
	var next atomic.Int64
	p := engine.New("test")
	keep(engine.Call(numbers(p, 2), "risk", func(int64) int64 { return next.Add(1) }, new(service).ask, score), "serials")
	err := engine.Run(t.Context(), p, engine.Options{DataDir: t.TempDir(), UntilCaughtUp: true, CheckDeterminism: 1})
	expectError(t, err, batch.CodeNotDeterministic, "only the second time")
}

func TestDeterministicAsksOnce(t *testing.T) {
	s := new(service)
	build := func() *engine.Pipeline { return scoring(s.ask, nil) }
	enginetest.Deterministic(t, build, enginetest.Input{"in": {"1", "8", "2"}}, enginetest.Input{"in": {"15"}})
	expect(t, "answers", len(s.keys), 3)
}

func TestVerifyAsksOnce(t *testing.T) {
	s := new(service)
	replaytest.Verify(t, func() *engine.Pipeline { return scoring(s.ask, nil) }, replaytest.Live{})
	expect(t, "answers", len(s.keys), 7)
}

// The first call gets keys from the source stage and from a later one. The second asks about its answers.
func TestSpillingAndSlots(t *testing.T) {
	first, second := &service{padding: 300}, new(service)
	p := engine.New("test")
	early := numbers(p, 2)
	late := engine.Map(early.Global(), func(n int64) int64 { return n + 10_000 })
	keyOf := func(n int64) int64 { return n / 2 % 4900 }
	scores := engine.Call(engine.Merge(early, late), "first", keyOf, first.ask, score)
	rescore := func(s scored, answer *ticket) scored { return score(s.N, answer) }
	results := engine.Call(scores, "second", func(s scored) int64 { return s.Serial }, second.ask, rescore)
	engine.To(results, "out", target(nil))
	pl := must(p.Plan())
	step := scripted.Step{Records: map[batch.Partition][]batch.Record{}}
	for n := range 600 {
		part := must(scripted.ParsePartition(pl, fmt.Sprint("in/", n%3)))
		step.Records[part] = append(step.Records[part], batch.Record{Value: []byte(strconv.Itoa(n))})
	}
	script := must(scripted.NewScript(pl, "test", nil, []scripted.Step{step, {}, step}))
	pl = script.Plan(pl)
	db := must(scripted.OpenMemory(t.Context(), pl))
	defer func() { must(0, db.Close()) }()
	var all []scored
	spilling := scripted.Circumstances{Procs: 3, Pending: 3, Wire: true, Spill: 4 << 10}
	collecting := spilling
	collecting.OnOutput = func(_ string, out *sink.Output) {
		for _, r := range out.All() {
			var s scored
			must(fmt.Sscanf(string(r.Value), `{"N":%d,"Serial":%d}`, &s.N, &s.Serial))
			all = append(all, s)
		}
	}
	must(0, script.Input().Run(t.Context(), pl, db, collecting))
	expect(t, "results", len(all), 2400)
	for _, s := range all {
		expect(t, "the key of an answer", first.keys[second.keys[s.Serial]], keyOf(s.N))
	}
	for _, c := range []scripted.Circumstances{spilling, {Procs: 1, Pending: 1}} {
		expect(t, "difference on slots", must(script.Input().OnSlots(t.Context(), pl, db, 3, c)), "")
	}
	expect(t, "answers", len(first.keys), 2*400)
}

func TestASavepointIsRolledForward(t *testing.T) {
	upTo := func(count int64, ask askFunc) *engine.Pipeline {
		p := engine.New("test", inThreeBatches)
		keep(engine.Call(numbers(p, count), "risk", modulo7, ask, score), "serials")
		return p
	}
	s := new(service)
	dir := t.TempDir()
	must(0, try(t, upTo(20, s.ask), dir))
	saved := must(admin.CreateSavepoint(t.Context(), admin.Target{Pipeline: upTo(20, stopped), DataDir: dir}, admin.SavepointOptions{}))
	want := run(t, upTo(60, s.ask), in(dir), "serials")
	offline := upTo(60, stopped)
	o := admin.RestoreOptions{Name: saved.Name, Replace: true, To: 3}
	must(admin.Restore(t.Context(), admin.Target{Pipeline: offline, DataDir: dir}, o))
	expect(t, "state", run(t, offline, in(dir), "serials"), want)
	verify(t, offline, dir)
}

func TestExplainAndTrimming(t *testing.T) {
	dir := t.TempDir()
	must(0, try(t, scoring(new(service).ask, nil, inThreeBatches), dir))
	db := must(pebblestate.Open(t.Context(), pebblestate.Options{Dir: filepath.Join(dir, "test"), Pipeline: "test"}))
	defer func() { must(0, db.Close()) }()
	offline := scoring(stopped, nil)
	var changes []batch.Txid
	must(replay.Trace(t.Context(), offline, replay.Options{Store: db}, "serials", value.AppendKey(nil, value.IntOf(25)),
		func(s replay.RowStep) { changes = append(changes, s.Txid) }))
	expect(t, "changes of the row", changes, []batch.Txid{2})

	entries := must(scripted.Entries(t.Context(), db))
	logOf := func(txid batch.Txid) string { return fmt.Sprintf("risk %016x", entries[txid-1].Calls[0].Digest) }
	corrupt := pebblestate.Input{Batch: 2, Log: logOf(2), Segments: []pebblestate.InputSegment{{Data: []byte("?")}}}
	must(0, pebblestate.WriteInput(t.Context(), db, corrupt))
	_, err := replay.Verify(t.Context(), offline, replay.Options{Store: db})
	expectError(t, err, batch.CodeStoreDamaged, "call risk", "txid 2")

	must(0, db.TrimLedger(t.Context(), 3))
	snap := must(db.Snapshot())
	defer func() { must(0, snap.Close()) }()
	for _, e := range entries {
		_, stored, err := pebblestate.ReadBatchInputSegment(snap, e.Txid, logOf(e.Txid), 0)
		expect(t, fmt.Sprint("answers of txid ", e.Txid), must(stored, err), e.Txid == 3)
	}
}

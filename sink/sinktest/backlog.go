package sinktest

import (
	"context"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/capacity"
	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/sink"
)

// Slow is implemented by a [Target] or [Tables] that is tested with [Backlog] or [LargeBatch].
type Slow interface {
	// SlowDown makes the destination take at least perRow for each row that is written to it from now on. It is
	// called after the first claim, which may have created a table.
	SlowDown(perRow time.Duration) error
}

// Backlog adds a check that a backlog of rows gets through to a slow destination, each row once, although the process
// crashes halfway. Batches have the sizes that the engine would choose. The destination must implement [Slow].
//
// The check takes as long as the destination does. Choose values that exceed the sink's timeouts, such as 60,000 rows
// at one millisecond, or lower those timeouts.
func Backlog(rows int, perRow time.Duration) Option {
	return func(s *suite) { s.backlog = backlog{rows: rows, perRow: perRow} }
}

// LargeBatch is like [Backlog], but all rows are in one batch, as when a window closes. A sink passes if it limits the
// time without progress, instead of the time for a whole batch.
func LargeBatch(rows int, perRow time.Duration) Option {
	return func(s *suite) { s.largeBatch = backlog{rows: rows, perRow: perRow, inOneBatch: true} }
}

// backlog is one check of Backlog or LargeBatch.
type backlog struct {
	rows       int
	perRow     time.Duration
	inOneBatch bool
}

// backlogAttempts is how often a batch is tried. A sink may need a timeout to learn that its destination is slow.
const backlogAttempts = 3

func backlogsOf(opts []Option) []backlog {
	var s suite
	for _, o := range opts {
		o(&s)
	}
	return slices.DeleteFunc([]backlog{s.backlog, s.largeBatch}, func(b backlog) bool { return b == backlog{} })
}

func (b backlog) name() string {
	if b.inOneBatch {
		return "a large batch reaches a slow destination"
	}
	return "a backlog reaches a slow destination"
}

// timeFor returns the least time that the destination needs for some rows.
func (b backlog) timeFor(rows int) time.Duration { return time.Duration(rows) * b.perRow }

func (b backlog) checkSink(t *testing.T, target Target) {
	values := make([]string, b.rows)
	for i := range values {
		values[i] = strconv.Itoa(i)
	}
	d := drain{T: t, backlog: b, open: target.Open}
	d.output = func(txid batch.Txid, from, to int) *sink.Output { return output(txid, d.epoch, values[from:to]...) }
	d.run(target)
	s := suite{T: t, ctx: t.Context(), target: target}
	s.sees(values...)
}

func (b backlog) checkTable(t *testing.T, place Tables) {
	rowsOf := func(from, to int) map[rowKey]int64 {
		rows := make(map[rowKey]int64, to-from)
		for i := from; i < to; i++ {
			rows[rowKey{name: strconv.Itoa(i)}] = int64(i)
		}
		return rows
	}
	d := drain{T: t, backlog: b, open: func() (sink.Sink, error) { return place.Open() }}
	d.output = func(txid batch.Txid, from, to int) *sink.Output { return changes(txid, d.epoch, rowsOf(from, to)) }
	d.run(place)
	s := tables{T: t, ctx: t.Context(), place: place, want: rowsOf(0, b.rows)}
	s.sees()
}

// drain delivers a backlog as the engine would.
type drain struct {
	*testing.T
	backlog
	open   func() (sink.Sink, error)
	output func(txid batch.Txid, from, to int) *sink.Output // for the rows in a half-open range

	// These are what a pipeline's store would record.
	committed sink.Progress
	cuts      cutLog

	// These belong to the current process.
	epoch   batch.Epoch
	sink    sink.Sink
	claimed bool
	batches *capacity.Batches
}

func (d *drain) run(destination any) {
	slow, ok := destination.(Slow)
	if !ok {
		d.Fatalf("%T does not implement sinktest.Slow", destination)
	}
	ctx, cancel := context.WithTimeout(d.Context(), 2*time.Minute+10*d.timeFor(d.rows))
	defer cancel()
	d.restart()
	if _, err := d.sink.Claim(ctx, d.epoch); err != nil {
		d.Fatal(err)
	}
	if err := slow.SlowDown(d.perRow); err != nil {
		d.Fatal(err)
	}
	began := time.Now()
	for from := 0; from < d.rows; {
		txid := d.committed.Txid + 1
		to := d.rows
		if !d.inOneBatch {
			to = from + int(min(d.batches.Limit(), int64(d.rows-from)))
		}
		if middle := d.rows / 2; from <= middle && middle < to {
			d.crashDuring(ctx, d.output(txid, from, to))
		}
		d.deliver(ctx, d.output(txid, from, to))
		from = to
	}
	if took := time.Since(began); took < d.timeFor(d.rows)/2 {
		d.Errorf("%d rows took only %s, so SlowDown has had too little effect", d.rows, took)
	}
	if err := d.sink.Close(ctx); err != nil {
		d.Error(err)
	}
}

// restart abandons the sink, and opens one as a new process would.
func (d *drain) restart() {
	k, err := d.open()
	if err != nil {
		d.Fatal(err)
	}
	if r, ok := k.(*sink.Repeating); ok {
		r.Recall(d.committed)
	}
	if cutter, ok := sinkport.As[sinkport.Cutter](k); ok {
		cutter.UseLog(&d.cuts)
	}
	d.epoch++
	d.sink = k
	d.claimed = false
	d.batches = capacity.ForSink(k)
}

// crashDuring interrupts the delivery of a batch while the destination is busy with it, and restarts.
func (d *drain) crashDuring(ctx context.Context, out *sink.Output) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	crash := time.AfterFunc(min(d.timeFor(int(out.Count))/2, time.Second), cancel)
	defer crash.Stop()
	_ = d.attempt(ctx, out) // the next claim finds out how far it has come
	d.restart()
}

// deliver retries a batch until it has committed.
func (d *drain) deliver(ctx context.Context, out *sink.Output) {
	for attempts := 1; ; attempts++ {
		err := d.attempt(ctx, out)
		if err == nil {
			d.committed = sink.Progress{Txid: out.Txid, Epoch: out.Epoch, Chain: out.Chain}
			return
		}
		if batch.KindOf(err) == batch.Permanent || attempts == backlogAttempts {
			d.Fatalf("txid %d with %d rows, attempt %d: %v", out.Txid, out.Count, attempts, err)
		}
		d.batches.Failed()
	}
}

func (d *drain) attempt(ctx context.Context, out *sink.Output) error {
	if !d.claimed {
		held, err := d.sink.Claim(ctx, d.epoch)
		if err != nil {
			return err
		}
		if held.Txid == out.Txid {
			d.claimed = true
			return nil
		}
	}
	d.claimed = false // unless both calls succeed
	began := time.Now()
	if err := d.sink.Prepare(ctx, out); err != nil {
		return err
	}
	if err := d.sink.Commit(ctx); err != nil {
		return err
	}
	d.claimed = true
	d.batches.Delivered(out.Count, time.Since(began), false)
	return nil
}

// cutLog is a sinkport.CutLog in memory.
type cutLog struct{ note []byte }

func (l *cutLog) Load() ([]byte, error) { return l.note, nil }

func (l *cutLog) Save(_ context.Context, note []byte) error {
	l.note = note
	return nil
}

func (*cutLog) IsOfEarlierRelease() bool { return false }

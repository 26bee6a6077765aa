// Package sinktest is the conformance suite for sinks. Call Run to test an implementation. Memory is a destination for
// testing pipelines.
package sinktest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/sink"
)

// Target is an external destination, which must be empty at first. It outlives the sinks that write to it.
type Target interface {
	// Open returns a sink as a newly started process would. The suite simulates a crash by never closing it.
	Open() (sink.Sink, error)
	// Records lists the records visible to readers, in batch order. Within a batch, records with the same key are in
	// order. Offsets are not compared.
	Records(ctx context.Context) ([]sink.Record, error)
}

// Option declares a limitation of a kind of target, or adds a check.
type Option func(*suite)

// ValuesOnly is for targets that store only a record's value, as one line of text.
func ValuesOnly() Option { return func(s *suite) { s.valuesOnly = true } }

// Run tests the sinks of the targets that newTarget returns.
func Run(t *testing.T, newTarget func(t *testing.T) Target, opts ...Option) {
	for _, c := range []struct {
		name string
		f    func(*suite)
	}{
		{"an empty target has no progress", empty},
		{"what is prepared isn't seen, what is committed is", visible},
		{"an abort leaves nothing", aborted},
		{"a crash between any two calls", crashes},
		{"a batch of many records", many},
		{"output in pieces, if the sink takes it", streamed},
		{"records as they are", exact},
		{"a zombie changes nothing", zombie},
		{"a zombie that claims again gives up", deposed},
		{"forget", forget},
		{"a batch that is sent again is there once", repeated},
	} {
		t.Run(c.name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
			defer cancel()
			s := &suite{T: t, ctx: ctx, target: newTarget(t)}
			for _, o := range opts {
				o(s)
			}
			c.f(s)
		})
	}
	for _, b := range backlogsOf(opts) {
		t.Run(b.name(), func(t *testing.T) { b.checkSink(t, newTarget(t)) })
	}
}

type suite struct {
	*testing.T
	ctx    context.Context
	target Target

	valuesOnly          bool
	backlog, largeBatch backlog       // zero unless the option is given
	store               sink.Progress // the sink's progress as a pipeline's store would record it
}

func (s *suite) open() sink.Sink {
	s.Helper()
	k, err := s.target.Open()
	if err != nil {
		s.Fatal(err)
	}
	if r, ok := k.(*sink.Repeating); ok {
		r.Recall(s.store)
	}
	return k
}

// commit commits a prepared batch and records it in s.store.
func (s *suite) commit(k sink.Sink, out *sink.Output) {
	s.Helper()
	s.ok(k.Commit(s.ctx))
	s.store = sink.Progress{Txid: out.Txid, Epoch: out.Epoch, Chain: out.Chain}
}

func (s *suite) ok(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// claim claims the target and checks the progress that it returns.
func (s *suite) claim(k sink.Sink, epoch batch.Epoch, txid batch.Txid, chain uint64) {
	s.Helper()
	p, err := k.Claim(s.ctx, epoch)
	s.ok(err)
	if want := (sink.Progress{Txid: txid, Epoch: epoch, Chain: chain}); p != want {
		s.Fatalf("after the claim: %+v, want %+v", p, want)
	}
}

// output is the output of a batch: one record for each value.
func output(txid batch.Txid, epoch batch.Epoch, values ...string) *sink.Output {
	out := &sink.Output{Txid: txid, Epoch: epoch, Chain: chainOf(txid), Time: time.UnixMilli(1_700_000_000_000).UTC(), Count: int64(len(values))}
	var recs []sink.Record
	for i, v := range values {
		recs = append(recs, sink.Record{Offset: int64(i), Timestamp: sink.NoTimestamp, Key: []byte("k"), Value: []byte(v)})
	}
	out.Parts = []sink.Part{{Partition: batch.Partition{Source: "in", Topic: "t"}, Records: recs}}
	return out
}

func chainOf(txid batch.Txid) uint64 { return 0xfeed_0000_0000_0000 | uint64(txid) }

func (s *suite) deliver(k sink.Sink, out *sink.Output) {
	s.Helper()
	s.ok(k.Prepare(s.ctx, out))
	s.commit(k, out)
}

// sees checks that readers of the target see exactly these values.
func (s *suite) sees(values ...string) {
	s.Helper()
	recs, err := s.target.Records(s.ctx)
	s.ok(err)
	var got []string
	for i := range recs {
		got = append(got, string(recs[i].Value))
	}
	if fmt.Sprint(got) != fmt.Sprint(values) {
		s.Fatalf("readers find %d records, %.200q …, want %d, %.200q …", len(got), fmt.Sprint(got), len(values), fmt.Sprint(values))
	}
}

func empty(s *suite) {
	k := s.open()
	p, err := k.Progress(s.ctx)
	s.ok(err)
	if p != (sink.Progress{}) {
		s.Fatalf("progress %+v", p)
	}
	s.claim(k, 1, 0, 0)
	s.sees()
	s.ok(k.Close(s.ctx))
}

func visible(s *suite) {
	k := s.open()
	s.claim(k, 1, 0, 0)
	out := output(1, 1, "a", "b")
	s.ok(k.Prepare(s.ctx, out))
	s.sees()
	s.commit(k, out)
	s.sees("a", "b")
	s.deliver(k, output(4, 1, "c"))
	s.sees("a", "b", "c")
	s.ok(k.Close(s.ctx))
	next := s.open()
	p, err := next.Progress(s.ctx)
	s.ok(err)
	if want := (sink.Progress{Txid: 4, Epoch: 1, Chain: chainOf(4)}); p != want {
		s.Fatalf("progress %+v, want %+v", p, want)
	}
	s.claim(next, 2, 4, chainOf(4))
	s.deliver(next, output(5, 2, "d"))
	s.sees("a", "b", "c", "d")
	s.ok(next.Close(s.ctx))
}

func aborted(s *suite) {
	k := s.open()
	s.claim(k, 1, 0, 0)
	s.ok(k.Prepare(s.ctx, output(1, 1, "x")))
	s.ok(k.Abort(s.ctx))
	s.sees()
	s.claim(k, 1, 0, 0) // by the same process
	s.deliver(k, output(1, 1, "a"))
	s.ok(k.Prepare(s.ctx, output(2, 1, "y")))
	s.ok(k.Abort(s.ctx))
	s.deliver(k, output(2, 1, "b"))
	s.sees("a", "b")
	s.ok(k.Close(s.ctx))
}

// crashes simulates a crash after each call of the protocol, by abandoning the sink and opening a new one.
func crashes(s *suite) {
	var want []string
	txid, epoch := batch.Txid(0), batch.Epoch(0)
	for range 2 {
		for after := range 4 {
			value := fmt.Sprintf("%d", txid+1)
			var out *sink.Output
			calls := []func(k sink.Sink){
				func(k sink.Sink) {
					if _, err := k.Progress(s.ctx); err != nil {
						s.Fatal(err)
					}
				},
				func(k sink.Sink) { epoch++; s.claim(k, epoch, txid, ifAny(txid)) },
				func(k sink.Sink) { out = output(txid+1, epoch, value); s.ok(k.Prepare(s.ctx, out)) },
				func(k sink.Sink) {
					s.commit(k, out)
					txid++
					want = append(want, value)
				},
			}
			k := s.open()
			for _, c := range calls[:after+1] {
				c(k)
			}
		}
		epoch++
		s.claim(s.open(), epoch, txid, ifAny(txid))
		s.sees(want...)
	}
}

func ifAny(txid batch.Txid) uint64 {
	if txid == 0 {
		return 0
	}
	return chainOf(txid)
}

// manyRecords is the size of a batch or a refill that a target has to split into several requests.
func manyRecords() int64 {
	if testing.Short() {
		return 2500
	}
	return 20_000
}

func many(s *suite) {
	k := s.open()
	s.claim(k, 1, 0, 0)
	var values []string
	for i := range manyRecords() {
		values = append(values, fmt.Sprintf("%06d", i))
	}
	s.deliver(k, output(1, 1, values...))
	s.sees(values...)
	s.ok(k.Close(s.ctx))
}

var errBroken = errors.New("the stream cannot be read")

// inPieces returns the output as a stream of one record at a time. If broken is set, an error takes the place of the last.
func inPieces(out *sink.Output, broken bool) *sink.Output {
	c, part := *out, out.Parts[0]
	c.Parts, c.Stream = nil, sink.NewStream(func(yield func(sink.Part) bool) error {
		for i := range part.Records {
			if broken && i == len(part.Records)-1 {
				return errBroken
			}
			if !yield(sink.Part{Partition: part.Partition, Records: part.Records[i : i+1]}) {
				break
			}
		}
		return nil
	})
	return &c
}

// streamed gives a sink.Streamer a valid stream, and then one that fails partway. The sink must report that failure
// instead of committing the records before it.
func streamed(s *suite) {
	k := s.open()
	s.claim(k, 1, 0, 0)
	out := output(1, 1, "1", "2", "3")
	if sink.Streams(k) {
		out = inPieces(out, false)
	}
	s.deliver(k, out)
	s.sees("1", "2", "3")
	if sink.Streams(k) {
		err := k.Prepare(s.ctx, inPieces(output(2, 1, "4", "5"), true))
		if _, repeats := k.(*sink.Repeating); repeats && err == nil {
			err = k.Commit(s.ctx)
		}
		if err == nil {
			s.Error("the sink accepts a stream that has failed")
		}
		s.claim(k, 1, 1, chainOf(1))
	}
	s.ok(k.Close(s.ctx))
}

// exact checks that the target preserves timestamps, keys, values and headers, including null and empty ones.
func exact(s *suite) {
	k := s.open()
	s.claim(k, 1, 0, 0)
	out := output(1, 1)
	out.Parts[0].Records = []sink.Record{
		{Timestamp: 1_600_000_000_123, Key: []byte("k"), Value: []byte("v"), Headers: []batch.Header{{Key: "h", Value: []byte("1")}, {Key: "h", Value: []byte{}}, {Key: "n"}}},
		{Timestamp: sink.NoTimestamp, Key: []byte("k"), Value: nil},
		{Timestamp: sink.NoTimestamp, Key: []byte("k"), Value: []byte{}},
		{Timestamp: sink.NoTimestamp, Key: []byte("k"), Value: bytes.Repeat([]byte{0, 255}, 1000)},
	}
	if s.valuesOnly {
		out.Parts[0].Records = []sink.Record{{Value: []byte("é")}, {Value: []byte{}}, {Value: []byte(`{"a":"\n"}`)}, {Value: bytes.Repeat([]byte("x"), 200_000)}}
	}
	out.Count = 4
	s.deliver(k, out)
	got, err := s.target.Records(s.ctx)
	s.ok(err)
	if len(got) != 4 {
		s.Fatalf("%d records", len(got))
	}
	for i := range got {
		want, g := out.Parts[0].Records[i], got[i]
		if want.Timestamp == sink.NoTimestamp && g.Timestamp != sink.NoTimestamp {
			want.Timestamp = out.Time.UnixMilli()
		}
		if s.valuesOnly {
			want, g = sink.Record{Value: want.Value}, sink.Record{Value: g.Value}
		}
		same := want.Timestamp == g.Timestamp && equal(want.Key, g.Key) && equal(want.Value, g.Value) && len(want.Headers) == len(g.Headers)
		for j := 0; same && j < len(want.Headers); j++ {
			same = want.Headers[j].Key == g.Headers[j].Key && bytes.Equal(want.Headers[j].Value, g.Headers[j].Value)
		}
		if !same {
			s.Errorf("record %d: %+v, want %+v", i, g, want)
		}
	}
	s.ok(k.Close(s.ctx))
}

func equal(a, b []byte) bool { return (a == nil) == (b == nil) && bytes.Equal(a, b) }

func zombie(s *suite) {
	old, now := s.open(), s.open()
	s.fences(old)
	s.claim(old, 1, 0, 0)
	s.deliver(old, output(1, 1, "a"))
	s.ok(old.Prepare(s.ctx, output(2, 1, "zombie")))
	s.claim(now, 2, 1, chainOf(1))
	if err := old.Commit(s.ctx); err == nil {
		s.Fatal("a commit under an epoch that was taken over succeeded")
	}
	s.sees("a")
	s.deliver(now, output(2, 2, "b"))
	s.sees("a", "b")
}

// fences ends a fencing test early for a sink that does not fence.
func (s *suite) fences(k sink.Sink) {
	if _, ok := k.(*sink.Repeating); ok {
		s.Skip("it is at least once: its target knows no epochs")
	}
}

func deposed(s *suite) {
	old, now := s.open(), s.open()
	s.fences(old)
	s.claim(old, 1, 0, 0)
	s.claim(now, 2, 0, 0)
	if err := old.Prepare(s.ctx, output(1, 1, "zombie")); err == nil {
		if err := old.Commit(s.ctx); err == nil {
			s.Fatal("a commit under an epoch that was taken over succeeded")
		}
	}
	_, err := old.Claim(s.ctx, 1)
	if batch.CodeOf(err) != batch.CodeDeposed || batch.KindOf(err) != batch.Permanent {
		s.Fatalf("claimed again under a lower epoch: %v, want a permanent error with code deposed", err)
	}
	// The old sink's failed claim may have fenced the new sink, which is then allowed to claim again.
	if err := now.Prepare(s.ctx, output(1, 2, "a")); err != nil {
		s.claim(now, 2, 0, 0)
		s.ok(now.Prepare(s.ctx, output(1, 2, "a")))
	}
	if err := now.Commit(s.ctx); err != nil {
		s.claim(now, 2, 0, 0)
		s.deliver(now, output(1, 2, "a"))
	}
	s.sees("a")
}

func forget(s *suite) {
	k := s.open()
	s.claim(k, 1, 0, 0)
	s.deliver(k, output(7, 1, "a"))
	s.claim(k, 1, 7, chainOf(7))
	s.ok(k.Forget(s.ctx))
	s.store = sink.Progress{}
	s.claim(s.open(), 2, 0, 0)
	s.sees("a")
}

// repeated simulates a crash after the target has committed a batch and before the store has.
func repeated(s *suite) {
	for txid := range batch.Txid(3) {
		out := output(txid+1, 1, fmt.Sprintf("%da", txid+1), fmt.Sprintf("%db", txid+1))
		for range 2 {
			k := s.open()
			p, err := k.Claim(s.ctx, 1)
			s.ok(err)
			if p.Txid != out.Txid {
				s.ok(k.Prepare(s.ctx, out))
				s.ok(k.Commit(s.ctx))
			}
		}
		s.store = sink.Progress{Txid: out.Txid, Epoch: out.Epoch, Chain: out.Chain}
	}
	s.sees("1a", "1b", "2a", "2b", "3a", "3b")
}

package engine_test

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/sink"
)

// post is a service that keeps what it is sent, and no progress.
type post struct {
	fault  func(done bool) error // before a batch is taken, and after
	sent   []sent
	closed error // what Close returns
}

type sent struct {
	txid  batch.Txid
	chain uint64
	lines string
}

func (p *post) Send(_ context.Context, out *sink.Output) error {
	if err := p.fault(false); err != nil {
		return err
	}
	var lines []string
	for _, r := range out.All() {
		lines = append(lines, string(r.Value))
	}
	p.sent = append(p.sent, sent{out.Txid, out.Chain, strings.Join(lines, "\n")})
	return p.fault(true)
}

func (p *post) Close(context.Context) error { return p.closed }

// repeating is the target of a post.
type repeating struct{ p *post }

func (repeating) Describe() string                      { return "post" }
func (repeating) AtLeastOnce() bool                     { return true }
func (repeating) Encode(v string, r *sink.Record) error { r.Value = []byte(v); return nil }
func (t repeating) Open(string, string, emitter.Env) (sink.Sink, error) {
	return sink.AtLeastOnce(t.p), nil
}

// TestAtLeastOnce has a process die before and after each batch that a service without a progress takes, and around each call of another sink. A
// batch may come again then, and is the same.
func TestAtLeastOnce(t *testing.T) {
	died := batch.NewError(batch.Permanent, batch.CodeInternal, "test", errors.New("the process dies here"), "")
	again := 0
	for at := 1; ; at++ {
		r := newSinkRun(t, 45)
		calls := 0
		fault := func(string, bool) error {
			calls++
			if calls == at {
				return died
			}
			return nil
		}
		r.targets["out"].m.Fault = fault
		r.post = &post{fault: func(done bool) error { return fault("send", done) }}
		err := r.run()
		ended := calls < at
		if ended && err != nil || !ended && (err == nil || !strings.Contains(err.Error(), "the process dies here")) {
			t.Fatalf("call %d: %v", at, err)
		}
		if !ended {
			if err := r.run(); err != nil {
				t.Fatalf("after a death at call %d: %v", at, err)
			}
		}
		r.exact("out")
		var got []string
		for i, s := range r.post.sent {
			if i > 0 && s == r.post.sent[i-1] {
				again++
				continue
			}
			got = append(got, s.lines)
		}
		if !slices.Equal(strings.Split(strings.Join(got, "\n"), "\n"), r.lines) {
			t.Fatalf("after a death at call %d the service was sent %+v", at, r.post.sent)
		}
		if ended {
			if at < 25 || again == 0 {
				t.Errorf("%d calls, %d batches sent again: the deaths found too little", calls, again)
			}
			return
		}
	}
}

// TestRefusedForGood has a service refuse a batch: no other sink has it then, so that the pipeline may be mended.
func TestRefusedForGood(t *testing.T) {
	r := newSinkRun(t, 45)
	r.post = &post{}
	r.post.fault = func(done bool) error {
		if done || len(r.post.sent) < 2 {
			return nil
		}
		return batch.NewError(batch.Permanent, batch.CodeBadRecord, "POST", errors.New("refused"), "")
	}
	if err := r.run(); batch.CodeOf(err) != batch.CodeBadRecord {
		t.Fatal(err)
	}
	if held := r.targets["out"].m.Held(); held.Txid != 2 {
		t.Errorf("the other sink holds txid %d, want 2", held.Txid)
	}
	r.post.fault = func(bool) error { return nil }
	if err := r.run(); err != nil {
		t.Fatal(err)
	}
	r.exact("out")
	if len(r.post.sent) != 5 {
		t.Errorf("%d batches were sent: %+v", len(r.post.sent), r.post.sent)
	}
}

// boasting is a target that is at least once, and doesn't say so.
type boasting struct{ repeating }

func (boasting) AtLeastOnce() bool { return false }

func TestAtLeastOnceIsDeclared(t *testing.T) {
	p := engine.New("p")
	engine.To(engine.From(p, "in", file.Paths("in.txt"), codec.String()), "out", boasting{repeating{&post{}}})
	err := engine.Run(t.Context(), p, engine.Options{DataDir: t.TempDir(), UntilCaughtUp: true})
	if err == nil || !strings.Contains(err.Error(), "its target does not declare that") {
		t.Errorf("%v", err)
	}
}

// TestBatchesOverlapWithASink has a target take the first batch only once the third is being computed.
func TestBatchesOverlapWithASink(t *testing.T) {
	r := newSinkRun(t, 45)
	third, begun := context.WithTimeout(t.Context(), time.Minute)
	defer begun()
	p := engine.New("p", engine.WithBatching(engine.Batching{MaxRecords: 10}))
	lines := engine.TryMap(engine.From(p, "in", file.Paths(filepath.Join(r.dir, "lines.txt")), codec.String()), func(b *engine.Batch, line string) (string, error) {
		if b.Txid() == 3 {
			begun()
		}
		return line, nil
	})
	engine.To(lines, "out", repeating{&post{fault: func(bool) error { <-third.Done(); return nil }}})
	if err := engine.Run(t.Context(), p, engine.Options{DataDir: r.data, UntilCaughtUp: true}); err != nil || !errors.Is(third.Err(), context.Canceled) {
		t.Errorf("the run: %v; the wait for the third batch: %v", err, third.Err())
	}
}

func TestUnfinishedOutputFailsTheRun(t *testing.T) {
	r := newSinkRun(t, 5)
	r.post = &post{fault: func(bool) error { return nil }, closed: errors.New("the connection was gone")}
	must(t, r.run(), "")
	r.post.closed = sink.ErrUnfinished
	must(t, r.run(), "isn't visible yet")
}

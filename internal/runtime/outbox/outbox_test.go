package outbox

import (
	"context"
	"crypto/rand"
	"fmt"
	"reflect"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/txstate"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// pipeline commits batches with output for one sink. The chain of a batch is ten times its txid.
type pipeline struct {
	t     *testing.T
	db    *pebblestate.DB
	box   *Box
	txid  batch.Txid
	given compute.Given
}

func newPipeline(t *testing.T) *pipeline {
	db, err := pebblestate.Open(t.Context(), pebblestate.Options{Dir: t.TempDir(), Pipeline: "p", Shards: 1, CreateIfMissing: true})
	must(t, err)
	t.Cleanup(func() { must(t, db.Close()) })
	return &pipeline{t: t, db: db, box: Open("out", func() *pebblestate.DB { return db })}
}

// attempt adds the next batch's output, and does not commit it.
func (p *pipeline) attempt(records ...sink.Record) []pebblestate.OutboxPart {
	txid := p.txid + 1
	out := &sink.Output{Txid: txid, Chain: uint64(10 * txid), Time: time.UnixMilli(5), Parts: []sink.Part{{Records: records}}}
	parts, err := p.box.Add(p.t.Context(), p.given, out, "layout")
	must(p.t, err)
	return parts
}

func (p *pipeline) commit(parts []pebblestate.OutboxPart) {
	p.txid++
	p.given = compute.Given{Txid: p.txid, Chain: uint64(10 * p.txid)}
	must(p.t, p.db.Commit(p.t.Context(), []pebblestate.Commit{{Entry: txstate.Entry{Txid: p.txid}, Outbox: parts}}))
}

func (p *pipeline) waiting() []sink.Record {
	waiting, err := p.box.Waiting(p.t.Context())
	must(p.t, err)
	if waiting.IsEmpty() {
		return nil
	}
	out := p.box.Output(p.t.Context(), waiting)
	var all []sink.Record
	for _, r := range out.All() {
		all = append(all, *r)
	}
	must(p.t, out.Err())
	if out.Count != int64(len(all)) {
		p.t.Errorf("the output counts %d records, and has %d", out.Count, len(all))
	}
	return all
}

// rows returns n records of a kilobyte each.
func rows(n int, tag string) (all []sink.Record) {
	for i := range n {
		noise := make([]byte, 1000) // it cannot be compressed
		rand.Read(noise)
		value := append(fmt.Append(nil, tag, i), noise...)
		all = append(all, sink.Record{Offset: int64(i), Topic: tag, Timestamp: 7, Value: value})
	}
	return all
}

func TestOnlyCommittedOutputWaits(t *testing.T) {
	p := newPipeline(t)
	p.attempt(rows(7000, "abandoned")...)
	if got := p.waiting(); got != nil {
		t.Fatalf("%d records wait before their batch has committed", len(got))
	}
	want := rows(3000, "large")
	p.commit(p.attempt(want...))
	for i := range 2 * pieceRecords {
		small := rows(1, fmt.Sprint("small", i))
		p.commit(p.attempt(small...))
		want = append(want, small...)
	}
	p.commit(p.attempt(sink.Record{Key: []byte("deleted"), Timestamp: sink.NoTimestamp}))
	want = append(want, sink.Record{Key: []byte("deleted"), Timestamp: 5})
	if got := p.waiting(); !reflect.DeepEqual(got, want) {
		t.Fatalf("%d records wait, which differ from the %d that were committed", len(got), len(want))
	}
	must(t, p.box.Trim(t.Context(), 1))
	if got := p.waiting(); !reflect.DeepEqual(got, want[3000:]) {
		t.Fatalf("%d records wait after the first batch was trimmed", len(got))
	}
}

func TestMarksDoNotBridgeMissingBatches(t *testing.T) {
	p := newPipeline(t)
	expects := func(held, want batch.Txid) {
		t.Helper()
		marks, err := MarksUpTo(t.Context(), p.db, "out", p.given)
		must(t, err)
		if got := marks.Expected(sink.Progress{Txid: held}); got.Txid != want || got.Chain != uint64(10*want) {
			t.Errorf("after txid %d, a destination at txid %d is compared with %+v, want txid %d", p.txid, held, got, want)
		}
	}
	p.commit(p.attempt(rows(1, "a")...))
	p.commit(p.attempt(rows(1, "b")...))
	expects(0, 0)
	expects(1, 1)
	expects(9, 2)
	p.commit(nil) // as in a replay, which stores no output
	expects(2, 3)
	p.commit(p.attempt(rows(1, "c")...))
	expects(2, 3)
	expects(4, 4)
}

// recorder is a Destination that notes the first and the last txid of each release.
type recorder struct {
	held     batch.Txid
	releases []string
}

func (r *recorder) LastTxid(context.Context) (batch.Txid, error) { return r.held, nil }

func (r *recorder) Write(_ context.Context, out *sink.Output) error {
	r.held = out.Txid
	r.releases = append(r.releases, fmt.Sprint(out.First, "-", out.Txid))
	return nil
}

func (*recorder) Maintain(context.Context) bool { return false }

// maintained is a recorder whose maintenance takes its steps from a channel.
type maintained struct {
	recorder
	begun   chan struct{}
	hasMore chan bool
}

func (m *maintained) Maintain(ctx context.Context) bool {
	m.begun <- struct{}{}
	select {
	case hasMore := <-m.hasMore:
		return hasMore
	case <-ctx.Done():
		return false
	}
}

func TestMaintenanceDelaysNeitherBatchesNorAStop(t *testing.T) {
	p := newPipeline(t)
	to := &maintained{begun: make(chan struct{}, 10), hasMore: make(chan bool)}
	releaser := NewReleaser(p.box, sink.Pace{Every: time.Hour, Bytes: 2500}, to, hclog.NewNullLogger())
	releaser.Start()
	defer releaser.Stop()
	p.commit(p.attempt(rows(4, "a")...))
	releaser.Wake()
	<-to.begun
	to.hasMore <- true
	<-to.begun // the next step needs no further output

	for range 2 {
		must(t, releaser.MakeRoom(t.Context()))
		p.commit(p.attempt(rows(1, "a")...))
	}
	must(t, releaser.ReleaseAll(t.Context()))
	if got := fmt.Sprint(to.releases); got != "[1-1 2-3]" {
		t.Errorf("released %s", got)
	}
}

func TestFinishCompletesTheMaintenance(t *testing.T) {
	p := newPipeline(t)
	to := &maintained{begun: make(chan struct{}, 10), hasMore: make(chan bool, 3)}
	for _, hasMore := range []bool{true, true, false} {
		to.hasMore <- hasMore
	}
	p.commit(p.attempt(rows(1, "a")...))
	must(t, NewReleaser(p.box, sink.Pace{Every: time.Hour}, to, hclog.NewNullLogger()).Finish(t.Context()))
	if len(to.releases) != 1 || len(to.begun) != 3 {
		t.Errorf("released %s, and took %d steps of maintenance", to.releases, len(to.begun))
	}
}

func TestAFullOutboxIsReleasedBeforeTheNextBatch(t *testing.T) {
	p := newPipeline(t)
	to := new(recorder)
	releaser := NewReleaser(p.box, sink.Pace{Every: time.Hour, Bytes: 2500}, to, hclog.NewNullLogger())
	for range 8 {
		must(t, releaser.MakeRoom(t.Context()))
		p.commit(p.attempt(rows(1, "a")...))
	}
	if got := fmt.Sprint(to.releases); got != "[1-3]" {
		t.Errorf("released %s", got)
	}
	to.held = 4 // as after a commit whose answer was lost
	must(t, releaser.ReleaseAll(t.Context()))
	if got := fmt.Sprint(to.releases); got != "[1-3 5-7 8-8]" || !releaser.Status().IsEmpty() {
		t.Errorf("released %s, and %d records wait", got, releaser.Status().Records)
	}
}

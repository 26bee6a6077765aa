package deliver_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/bucket"
	_ "github.com/tridentd/tridentd/connect/blob/s3"
	"github.com/tridentd/tridentd/connect/blob/s3test"
	"github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/base/spill/spilltest"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/deliver"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/filesink"
)

type row struct{ ID, N int }

type target interface {
	Open(pipeline, name string, env emitter.Env) (sink.Sink, error)
	Encode(row, *sink.Record) error
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// divided is a target, and the owners of the slots that write to it.
type divided struct {
	*testing.T
	target   target
	pipeline string
	plan     *plan.Plan
	latest   [2]*deliver.Slot
	receipts deliver.Receipts // of any slot
}

func divide(t *testing.T, to target) *divided {
	d := &divided{T: t, target: to, pipeline: testenv.Unique("p")}
	s := &plan.Sink{Name: "out", BySlots: true}
	open := func(name string, env plan.Env) (sink.Sink, error) { return to.Open(d.pipeline, name, env) }
	s.Open = func(env plan.Env) (sink.Sink, error) { return open(s.Name, env) }
	must(t, s.Divide(to, open))
	d.plan = &plan.Plan{
		Computation: plan.Computation{Sinks: []*plan.Sink{s}},
		RunSettings: plan.RunSettings{Cluster: &plan.Cluster{Slots: 2}},
	}
	return d
}

func (d *divided) owner(slot int, generation uint64, epoch batch.Epoch) *deliver.Slot {
	var s *deliver.Slot
	s = deliver.NewSlot(deliver.SlotConfig{
		Plan: d.plan, Slot: slot, Generation: generation, Epoch: epoch, Logger: hclog.NewNullLogger(),
		Memory:   spill.Limits{Budget: int64(1 - slot)}, // slot 0 gives its targets streams
		Receipts: func() deliver.Receipts { return d.receipts },
		Confirm: func(context.Context) error {
			if d.latest[slot] != s {
				return errors.New("fenced")
			}
			return nil
		},
	})
	d.latest[slot] = s
	d.Cleanup(func() { s.Close(d.Context()) })
	return s
}

func (d *divided) master() (sink.Sink, error) {
	s, err := d.target.Open(d.pipeline, "out", emitter.Env{Divided: true})
	must(d.T, err)
	d.Cleanup(func() { _ = s.Close(context.WithoutCancel(d.Context())) })
	_, err = s.Claim(d.Context(), 1)
	return s, err
}

func (d *divided) offer(s *deliver.Slot, txid batch.Txid, rows ...row) (*spill.Blocks, error) {
	p := deliver.Piece{Part: sink.Part{Records: make([]sink.Record, len(rows))}}
	for i, r := range rows {
		p.Records[i].Timestamp = sink.NoTimestamp
		must(d.T, d.target.Encode(r, &p.Records[i]))
	}
	pieces := func(yield func(deliver.Piece) bool) error {
		yield(p)
		return nil
	}
	j := &compute.Job{
		Batch: &batch.Batch{Txid: txid, Attempt: batch.Attempt{Epoch: 1}, Time: time.Now()}, Space: spilltest.Space(d, 1),
	}
	kept, _, err := s.Offer(d.Context(), j, []deliver.Pieces{pieces})
	return kept, err
}

func (d *divided) offered(s *deliver.Slot, txid batch.Txid, rows ...row) *spill.Blocks {
	d.Helper()
	kept, err := d.offer(s, txid, rows...)
	must(d.T, err)
	return kept
}

// checkDivided takes a target through everything that slots and their master do. read returns what readers see of it.
// keyed says that a row replaces the one with its ID.
func checkDivided(t *testing.T, to target, keyed bool, read func() []row) {
	d, ctx := divide(t, to), t.Context()
	if _, err := d.offer(d.owner(1, 0, 1), 1, row{1, 0}); !errors.Is(err, deliver.ErrMissing) {
		t.Fatalf("offering to a destination that the master has not claimed returns %v", err)
	}
	master, err := d.master()
	must(t, err)
	mark := func(txid batch.Txid, chain uint64) {
		t.Helper()
		must(t, master.Prepare(ctx, &sink.Output{Txid: txid, Epoch: 1, Chain: chain}))
		must(t, master.Commit(ctx))
		if p, err := master.Claim(ctx, 1); err != nil || p != (sink.Progress{Txid: txid, Epoch: 1, Chain: chain}) {
			t.Fatalf("the progress is %+v after txid %d: %v", p, txid, err)
		}
	}

	// Both slots and the master have a transaction open at once. The owner of slot 0 is paused after the decision.
	zombie, other := d.owner(0, 1, 1), d.owner(1, 1, 1)
	first, second := d.offered(zombie, 1, row{1, 1}, row{2, 1}), d.offered(other, 1, row{3, 1})
	successor := d.owner(0, 1, 2)
	if err := successor.Deliver(ctx, 1, first); !errors.Is(err, deliver.ErrMissing) {
		t.Fatalf("delivering to a destination that the master has not marked returns %v", err)
	}
	mark(1, 7)
	must(t, other.Deliver(ctx, 1, second))
	must(t, successor.Deliver(ctx, 1, first))
	must(t, successor.Deliver(ctx, 2, d.offered(successor, 2, row{1, 2})))
	if err := zombie.Deliver(ctx, 1, first); !errors.Is(err, deliver.ErrFenced) || batch.KindOf(err) != batch.Transient {
		t.Fatalf("a zombie's late delivery returns %v", err)
	}
	must(t, d.owner(0, 1, 3).Deliver(ctx, 1, first))

	// Batch 3 is aborted. Then the slot moves with a transaction open, and another attempt commits.
	d.offered(other, 3, row{4, 0})
	mark(3, 7)
	other.Withdraw(ctx)
	d.offered(other, 3, row{5, 0})
	mark(2, 8)
	other = d.owner(1, 1, 2)
	other.Claim(ctx)
	must(t, other.Deliver(ctx, 3, d.offered(other, 3, row{6, 3})))
	if _, err := d.offer(other, 3, row{6, 0}); batch.CodeOf(err) != batch.CodeSinkAhead {
		t.Fatalf("offering a txid that the target holds returns %v", err)
	}

	// The destination has lost a later commit.
	d.receipts, err = deliver.ReceiptsOf(d.plan, 4, second)
	must(t, err)
	if _, err := d.offer(other, 5, row{6, 0}); !errors.Is(err, deliver.ErrMissing) {
		t.Fatalf("offering to a destination that lacks a receipt returns %v", err)
	}
	d.receipts = ""

	// The pipeline starts over, and its owners count from 1 again.
	mark(0, 0)
	fresh := d.owner(0, 2, 1)
	must(t, fresh.Deliver(ctx, 1, d.offered(fresh, 1, row{7, 1})))
	if _, err := d.offer(d.owner(0, 1, 9), 9, row{9, 0}); batch.CodeOf(err) != batch.CodeSinkAhead || batch.KindOf(err) != batch.Permanent {
		t.Fatalf("the rightful owner meets the marker of a later generation: %v", err)
	}

	want := []row{{1, 1}, {1, 2}, {2, 1}, {3, 1}, {6, 3}, {7, 1}}
	if keyed {
		want = want[1:]
	}
	got := read()
	slices.SortStableFunc(got, func(a, b row) int { return a.ID - b.ID })
	if !slices.Equal(got, want) {
		t.Errorf("readers see %v, want %v", got, want)
	}
}

func parseRow(t *testing.T, text []byte) (r row) {
	must(t, json.Unmarshal(text, &r))
	return r
}

// checkTopic is checkDivided for a topic with one partition.
func checkTopic(t *testing.T, brokers []string, topic string) {
	to := kafka.JSON(kafka.New(brokers...), topic, func(r row) int { return r.ID })
	checkDivided(t, to, false, func() (rows []row) {
		client, err := kgo.NewClient(kgo.SeedBrokers(brokers...), kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
		must(t, err)
		defer client.Close()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute/2) // less than an open transaction would last
		defer cancel()
		must(t, client.ProduceSync(ctx, &kgo.Record{Topic: topic}).FirstErr()) // marks the end
		for ; ; must(t, ctx.Err()) {
			for r := range client.PollFetches(ctx).RecordsAll() {
				if r.Value == nil {
					return rows
				}
				rows = append(rows, parseRow(t, r.Value))
			}
		}
	})
}

func TestSlotsDeliverToAFakeBroker(t *testing.T) {
	t.Parallel()
	broker, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "out"))
	must(t, err)
	t.Cleanup(broker.Close)
	checkTopic(t, broker.ListenAddrs(), "out")
}

func TestSlotsDeliverToABucket(t *testing.T) {
	place := s3test.New(t).Place(s3test.Bucket, "lake")
	checkDivided(t, filesink.JSON[row](place), false, func() (rows []row) {
		b, prefix, err := bucket.Open(t.Context(), place)
		must(t, err)
		defer b.Close()
		objects, err := b.Objects(t.Context(), fmt.Sprint(prefix, "/out"))
		must(t, err)
		for _, o := range objects {
			r, err := b.Open(t.Context(), o.Key)
			must(t, err)
			text, err := io.ReadAll(r)
			must(t, errors.Join(err, r.Close()))
			for line := range strings.Lines(string(text)) {
				rows = append(rows, parseRow(t, []byte(line)))
			}
		}
		return rows
	})
}

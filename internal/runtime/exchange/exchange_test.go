package exchange_test

import (
	"bytes"
	"context"
	"errors"
	"reflect"
	"testing"
	"testing/synctest"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/exchange"
	"github.com/tridentd/tridentd/sink"
)

const shards = 4

// sample sets every field, and has nil and empty byte strings side by side.
func sample(t testing.TB, task int) *exchange.TaskOutput {
	t.Helper()
	d := new(plan.Deltas)
	d.Reset(shards)
	for i, key := range []string{"b", "a", "", "b"} {
		if err := d.AddAt(3-i%3, []byte(key), []byte{byte(i)}); err != nil {
			t.Fatal(err)
		}
	}
	d.Finish()
	p := batch.Partition{Source: "s", Topic: "t", Number: 7}
	headers := []batch.Header{{Key: "null"}, {Key: "empty", Value: []byte{}}}
	return &exchange.TaskOutput{
		Task: task, Partition: p, Input: batch.Input{Records: 4, Bytes: 40, Digest: 1 << 63}, EventTime: -5, ShowsTime: true, Filtered: 2,
		FirstTimestamp: 7,
		UnknownSchemas: "IDs",
		Keys:           []byte("samples"),
		Rows:           plan.RowCounts{Emitted: 6, Sent: []plan.SentRows{{To: 1, Rows: 5, Retractions: 3}}},
		Deltas:         plan.Outgoing{{To: 2, Deltas: d}}, Warnings: []plan.Warning{{Subject: "field", Text: "absent", Remedy: "rename it", Count: 2}},
		Sinks: [][]sink.Record{
			{{Offset: 3, Topic: "out", Timestamp: sink.NoTimestamp, Key: []byte("k"), Value: []byte{}, Headers: headers}, {}},
			nil,
		},
		Kept: []exchange.Kept{{Records: 2, Digest: 1 << 62, Moves: true}, {}},
		Rejected: []plan.Rejected{
			plan.NameRow("key 1", plan.WithPolicy(plan.Skip, plan.Rejected{
				Kind: plan.RejectLate, Offset: 9, Timestamp: 8, Key: []byte{}, Value: []byte("v"), Headers: headers,
				Step: "window", Cause: "late", Remedy: "wait", Delay: 3, From: &plan.Origin{Partition: p, Offset: 6},
			})),
			{Kind: plan.RejectBad},
		},
		LateVersions: []plan.Rejected{{Kind: plan.RejectLate, Offset: 5, Step: "window", Cause: "closed", Delay: 2}},
	}
}

// A field that is added to one of these types must be added to the sample, and so to the wire format.
func TestSampleSetsEveryField(t *testing.T) {
	out := sample(t, 1)
	for _, v := range []any{*out, out.Input, out.Partition, out.Sinks[0][0], out.Rejected[0], *out.Rejected[0].From, out.Warnings[0], out.Rows, out.Rows.Sent[0]} {
		for field, value := range reflect.ValueOf(v).Fields() {
			if value.IsZero() {
				t.Errorf("%T.%s is not set", v, field.Name)
			}
		}
	}
}

func TestConformance(t *testing.T) {
	stage := exchange.Stage{Txid: 3, Attempt: batch.Attempt{Epoch: 1, N: 1}}
	send := func(t *testing.T, x exchange.Exchange, stage exchange.Stage, tasks ...int) {
		t.Helper()
		for _, task := range tasks {
			if err := x.Send(t.Context(), stage, sample(t, task)); err != nil {
				t.Fatal(err)
			}
		}
	}
	receive := func(t *testing.T, x exchange.Exchange, tasks int) {
		t.Helper()
		got, err := x.Receive(t.Context(), stage, tasks)
		if err != nil || len(got) != tasks {
			t.Errorf("received %d outputs of %d: %v", len(got), tasks, err)
		}
		for i, out := range got {
			if want := sample(t, i); !reflect.DeepEqual(out, want) { //nolint:govet // the sample's errors are values
				t.Errorf("output %d is %+v, want %+v", i, out, want)
			}
		}
	}
	blocks := func(t *testing.T, x exchange.Exchange) {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), 1)
		defer cancel()
		if got, err := x.Receive(ctx, stage, 1); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("received %v, %v; want it to wait until its context ends", got, err)
		}
	}
	cases := map[string]func(*testing.T, exchange.Exchange){
		"task order": func(t *testing.T, x exchange.Exchange) {
			send(t, x, stage, 2, 0, 1)
			receive(t, x, 3)
		},
		"no tasks": func(t *testing.T, x exchange.Exchange) { receive(t, x, 0) },
		"waits for every task": func(t *testing.T, x exchange.Exchange) {
			done := make(chan struct{})
			go func() {
				defer close(done)
				receive(t, x, 2)
			}()
			for _, task := range []int{1, 0} {
				synctest.Wait()
				send(t, x, stage, task)
			}
			<-done
		},
		"stages and attempts are separate": func(t *testing.T, x exchange.Exchange) {
			txid, attempt, later := stage, stage, stage
			txid.Txid++
			attempt.Attempt.N++
			later.N++
			for _, other := range []exchange.Stage{txid, attempt, later} {
				send(t, x, other, 0)
			}
			blocks(t, x)
		},
		"discard": func(t *testing.T, x exchange.Exchange) {
			send(t, x, stage, 0)
			x.Discard(stage)
			blocks(t, x)
		},
		"a duplicate is an error": func(t *testing.T, x exchange.Exchange) {
			send(t, x, stage, 0, 0)
			if got, err := x.Receive(t.Context(), stage, 2); err == nil {
				t.Errorf("received %v", got)
			}
		},
	}
	for name, run := range cases {
		t.Run("memory/"+name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { run(t, new(exchange.Memory)) })
		})
		t.Run("wire/"+name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { run(t, &exchange.Wire{Shards: shards}) })
		})
	}
}

func TestDecodeRejectsMalformedInput(t *testing.T) {
	b := exchange.Append(nil, sample(t, 0))
	for n := range b {
		if _, err := exchange.Decode(b[:n], shards); err == nil {
			t.Errorf("the first %d of %d bytes were decoded", n, len(b))
		}
	}
	if _, err := exchange.Decode(b, shards-1); err == nil {
		t.Error("a delta for a shard that does not exist was decoded")
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(exchange.Append(nil, sample(f, 0)))
	f.Fuzz(func(t *testing.T, b []byte) {
		out, err := exchange.Decode(b, shards)
		if err != nil {
			return
		}
		encoded := exchange.Append(nil, out)
		again, err := exchange.Decode(encoded, shards)
		if err != nil || !bytes.Equal(exchange.Append(nil, again), encoded) {
			t.Errorf("%x does not survive a round trip: %v", b, err)
		}
	})
}

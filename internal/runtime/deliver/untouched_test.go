package deliver

import (
	"context"
	"errors"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/sink"
)

// brokenSink fails each claim and commit.
type brokenSink struct {
	sink.Sink
	err error
}

func (s brokenSink) Claim(context.Context, batch.Epoch) (sink.Progress, error) {
	return sink.Progress{}, s.err
}

func (s brokenSink) Commit(context.Context) error { return s.err }

func targetsOf(only *target) *Targets {
	def := &plan.Definition{Sinks: []plan.QuerySink{{Name: only.name, State: "rows"}}}
	return &Targets{cfg: Config{Plan: &plan.Plan{Definition: def}}, sinks: []*target{only}}
}

func failCommit(t *testing.T, to *target, txid batch.Txid) {
	t.Helper()
	tx := transaction{
		deliveries: []delivery{{target: to, out: &sink.Output{Txid: txid}}},
		prepared:   brokenSink{err: errors.New("no answer")},
	}
	if tx.commit(t.Context()) == nil {
		t.Fatal("the commit has succeeded")
	}
}

func TestUntouchedWhenAClaimFails(t *testing.T) {
	for code, want := range map[batch.Code]bool{
		batch.CodeConfiguration: true,
		batch.CodeTopicMissing:  true,
		batch.CodeUnauthorized:  true,
		batch.CodeDeposed:       false,
	} {
		failure := batch.NewError(batch.Permanent, code, "claim", errors.New("refused"), "")
		broken := &target{name: "s", Sink: brokenSink{err: failure}}
		c := targetsOf(broken)
		if got, err := c.Untouched(t.Context(), 1, nil); got != want || (err == nil) != want {
			t.Errorf("%s: got %t, %v; want %t", code, got, err, want)
		}
		failCommit(t, broken, 1)
		if got, err := c.Untouched(t.Context(), 1, nil); got || err == nil {
			t.Errorf("%s after a commit of unknown outcome: got %t, %v", code, got, err)
		}
	}
}

// In the next attempt, another sink may fail first.
func TestABatchThatWasPartlySentIsNotUntouched(t *testing.T) {
	repeating := &target{name: "s", Sink: new(sink.Repeating)}
	failCommit(t, repeating, 1)
	repeating.claimed = true
	for txid, want := range map[batch.Txid]bool{1: false, 2: true} {
		if got, err := targetsOf(repeating).Untouched(t.Context(), txid, nil); got != want || err != nil {
			t.Errorf("txid %d: got %t, %v; want %t", txid, got, err, want)
		}
	}
}

func TestARecoveredBatchMayHaveReachedTheSinksThatItHasRowsFor(t *testing.T) {
	c := targetsOf(&target{name: "s", Sink: new(sink.Repeating)})
	c.recovered = 1
	expect := func(out *sink.Output, want bool) {
		t.Helper()
		res := new(compute.Result)
		res.Outputs = []*sink.Output{out}
		if got, err := c.Untouched(t.Context(), 1, res); got != want || err != nil {
			t.Errorf("got %t, %v; want %t", got, err, want)
		}
	}
	expect(new(sink.Output), false)
	expect(nil, true)
	c.Withdrawn()
	expect(new(sink.Output), true)
}

package executor

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/exec"
)

// largeBatches makes every batch spill, so that it counts as large.
func largeBatches(procs int) func(*exec.Config) {
	return func(cfg *exec.Config) {
		cfg.Procs = procs
		cfg.Limits.Spill = spill.Limits{Budget: 1, Ceiling: 8 << 20}
	}
}

func TestLookaheadChangesNoDigest(t *testing.T) {
	const moreViews = `
CREATE MATERIALIZED VIEW shares AS SELECT k, 100 / min(n) AS share FROM t GROUP BY k;
CREATE MATERIALIZED VIEW both_totals AS SELECT k, a.total, b.most FROM totals a JOIN floats b USING (k);`
	for _, policy := range []string{"skip", "fail_view"} {
		t.Run(policy, func(t *testing.T) {
			text := "SET on_bad_record = '" + policy + "';" + sharingPipeline + moreViews
			many := newStepper(t, parsed(t, "small.sql", text), frozenClock, largeBatches(16))
			one := newStepper(t, parsed(t, "small.sql", text), frozenClock, largeBatches(1))
			for round, bad := range []bool{false, true, false} {
				sharingPair{many, one}.change(round, bad)
				many.step()
				one.step()
				if got, want := &many.last, &one.last; got.Chain != want.Chain || got.Counts != want.Counts {
					t.Fatalf("txid %d has the digests %v and %+v, want %v and %+v", got.Txid, got.States, got.Counts, want.States, want.Counts)
				}
			}
		})
	}
}

// hookedTask calls a function before it begins.
type hookedTask struct {
	plan.StageTask
	before func(*plan.TaskContext) error
}

func (t hookedTask) Begin(tc *plan.TaskContext) error {
	if err := t.before(tc); err != nil {
		return err
	}
	return t.StageTask.Begin(tc)
}

// runOvertaken runs a batch of two unrelated views. The first one continues only after the aggregate of the second has
// called its hook.
func runOvertaken(t *testing.T, first, second func(*plan.TaskContext) error) error {
	pl := parsed(t, "small.sql", sharingTable+`
CREATE MATERIALIZED VIEW a AS SELECT max(n) FROM t;
CREATE MATERIALIZED VIEW b AS SELECT min(k) FROM t;`)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	overtaken := make(chan struct{})
	overtake := sync.OnceFunc(func() { close(overtaken) })
	hooks := map[string]func(*plan.TaskContext) error{
		"a": func(c *plan.TaskContext) error {
			select {
			case <-overtaken:
			case <-ctx.Done():
				t.Error("the second view waits for the first")
			}
			return first(c)
		},
		"b": func(c *plan.TaskContext) error {
			defer overtake()
			return second(c)
		},
	}
	var hooked string
	for _, e := range pl.Exchanges {
		if out := e.OutputState(); out != nil && hooks[out.Schema.Name] != nil {
			aggregate := pl.Exchanges[e.Upstream.Exchanges[0]]
			build := aggregate.Next
			aggregate.Next = func() plan.StageTask { return hookedTask{build(), hooks[out.Schema.Name]} }
			hooked += out.Schema.Name
		}
	}
	if hooked != "ab" {
		t.Fatalf("the plan stores the views in the order %q", hooked)
	}
	s := newStepper(t, pl, frozenClock, largeBatches(2))
	s.topics["t"].add(0, rowText(1, 1))
	return s.try(ctx)
}

func TestLookaheadReportsTheErrorOfTheFirstExchange(t *testing.T) {
	errFirst, errSecond := errors.New("first"), errors.New("second")
	failWith := func(err error) func(*plan.TaskContext) error {
		return func(*plan.TaskContext) error {
			if err == nil {
				return nil
			}
			return batch.NewError(batch.Permanent, batch.CodeInternal, "test", err, "")
		}
	}
	for _, c := range []struct{ first, second, want error }{
		{nil, nil, nil},
		{errFirst, nil, errFirst},
		{nil, errSecond, errSecond},
		{errFirst, errSecond, errFirst},
	} {
		t.Run(fmt.Sprint(c.first, c.second), func(t *testing.T) {
			if err := runOvertaken(t, failWith(c.first), failWith(c.second)); !errors.Is(err, c.want) {
				t.Errorf("the batch ends with %v, want %v", err, c.want)
			}
		})
	}
}

func TestLookaheadRefusesNoBatchThatFitsInOrder(t *testing.T) {
	what := &spill.Content{What: "the rows"}
	first := func(c *plan.TaskContext) error {
		account := c.Space.Account()
		defer account.Release()
		return account.Pin(6<<20, what)
	}
	second := func(c *plan.TaskContext) error {
		account := c.Space.Account() // until the batch ends
		return account.Pin(6<<20, what)
	}
	if err := runOvertaken(t, first, second); err != nil {
		t.Error(err)
	}
}

package exec

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
)

// timerChange is a change of a key's timer. plan.NoWake means that there is none.
type timerChange struct {
	key      []byte
	was, now int64
}

// outputRow is a row that an operator wrote to its output; a nil value is a deletion.
type outputRow struct {
	key, value []byte
	expired    bool
}

// operate gives the operator the keys of one shard that have deltas or are due, in key order.
func (w *shardWorker) operate(ctx context.Context, shard int, due [][]byte, tc *plan.TaskContext, out *shardOutput) error {
	if w.operator == nil {
		w.operator = w.exchange.Operator()
	}
	var key []byte
	c := &plan.KeyContext{
		Batch: w.job.Batch, Semantics: w.job.semantics, Shard: shard, OnBad: w.stages.onBad, Now: w.now,
		Emit: func(row []byte) error {
			if !w.sends() {
				panic("exec: " + w.exchange.Name + " sends rows on, and nothing takes them")
			}
			return w.stage.Row(key, row)
		},
		Reject: func(r plan.Rejected) { tc.Rejected = append(tc.Rejected, r) },
		Row: func(k []byte) ([]byte, bool, error) {
			return w.output.Get(ctx, k)
		},
		Put: func(k, v []byte) {
			out.rows = append(out.rows, outputRow{key: bytes.Clone(k), value: append(make([]byte, 0, len(v)), v...)})
		},
		Delete: func(k []byte) { out.rows = append(out.rows, outputRow{key: bytes.Clone(k)}) },
		Expire: func(k []byte) { out.rows = append(out.rows, outputRow{key: bytes.Clone(k), expired: true}) },
		Node:   func(k []byte) ([]byte, bool, error) { return w.index.Get(ctx, k) },
		PutNode: func(k, v []byte) {
			out.nodes = append(out.nodes, outputRow{key: bytes.Clone(k), value: bytes.Clone(v)})
		},
	}
	for i := 0; i < w.sorted.len() || len(due) > 0; {
		w.keyDeltas = w.keyDeltas[:0]
		order := 1 // of the first due key to that of delta i
		if i == w.sorted.len() {
			order = -1
		} else if len(due) > 0 {
			order = bytes.Compare(due[0], w.sorted.key(i))
		}
		if order >= 0 {
			var j int
			for key, j = w.sorted.group(i); i < j; i++ {
				w.keyDeltas = append(w.keyDeltas, w.sorted.delta(i))
			}
		} else {
			key = due[0]
		}
		if order <= 0 {
			due = due[1:]
		}
		if err := w.work(ctx, c, key, out); err != nil {
			return err
		}
	}
	return nil
}

// work gives the operator one key with w.keyDeltas.
func (w *shardWorker) work(ctx context.Context, c *plan.KeyContext, key []byte, out *shardOutput) error {
	old, ok, err := w.state.get(ctx, c.Shard, key)
	if err != nil {
		return err
	}
	was := int64(plan.NoWake)
	if ok {
		was = w.operator.Wake(old)
	} else {
		old = nil
	}
	val, keep, err := w.operator.Key(c, key, old, w.keyDeltas)
	if err != nil {
		if _, ok := errors.AsType[*batch.Error](err); ok {
			return err
		}
		return w.fail("operate", key, err)
	}
	wake := int64(plan.NoWake)
	if keep {
		if wake = w.operator.Wake(val); wake != plan.NoWake && wake <= w.now {
			panic(fmt.Sprintf("exec: %s: key %x wants to be woken at %d, though its clock has reached %d: a batch would follow on the other for ever", w.exchange.Name, key, wake, w.now))
		}
	}
	if wake != was {
		out.timers = append(out.timers, timerChange{key, was, wake})
	}
	switch {
	case keep && (!ok || !bytes.Equal(old, val)):
		val = w.write(key, val, true, out)
	case !keep && ok:
		val = w.write(key, nil, false, out)
	default:
		return nil // it stays as it is
	}
	out.digest = out.digest.bytes(key).nullable(val)
	out.changes++
	return nil
}

package compute

import "github.com/tridentd/tridentd/internal/plan"

// retractions runs the task of plan.Exchange.Retract for a shardWorker. The task adds its deltas and its count of sent
// rows to the shard's main task. Its other output is dropped, because a row that a step rejects or filters out was
// already counted when it was inserted.
type retractions struct {
	stage   plan.StageTask // nil if the exchange has none
	context plan.TaskContext
	own     *plan.TaskContext // the context of the shard's main task; nil before the first retraction
}

// begin starts the task at the first retraction of a shard, whose own task has the given context.
func (r *retractions) begin(own *plan.TaskContext) error {
	if r.own != nil {
		return nil
	}
	r.context = plan.TaskContext{
		Batch: own.Batch, Shard: own.Shard, OnBad: plan.Skip, Watermarks: own.Watermarks,
		Statics: own.Statics, EventTime: own.EventTime, Out: own.Out, Space: own.Space, Silent: true,
		Rows: plan.RowCounts{Sent: r.context.Rows.Sent[:0]}, Speller: own.Speller, WasEmpty: own.WasEmpty,
		Meter: own.Meter, Cutoffs: own.Cutoffs,
	}
	r.own = own
	return r.stage.Begin(&r.context)
}

// retract passes on the row that a key had before the batch.
func (w *shardWorker) retract(key, row []byte) error {
	if err := w.retractions.begin(&w.frame.context); err != nil {
		return err
	}
	w.meter.Emit()
	w.load += rowLoad + len(key) + len(row)
	return w.retractions.stage.Row(key, row)
}

// addRetractions sets the functions of a context through which its operator retracts results.
func (k *keyWorker) addRetractions(c *plan.KeyContext) {
	w := k.worker
	r := &w.retractions
	if r.stage == nil {
		return
	}
	c.Retract = func(row []byte) error { return w.retract(k.key, row) }
	inserts, _ := w.stage.(plan.UpdateTask)
	if retracts, ok := r.stage.(plan.UpdateTask); ok && inserts != nil {
		c.Replace = func(old, row []byte) error {
			changes := inserts.Compare(old, row)
			if changes == 0 {
				return nil
			}
			if err := r.begin(&w.frame.context); err != nil {
				return err
			}
			w.meter.Emit()
			w.load += 2*(rowLoad+len(k.key)) + len(old) + len(row)
			if err := retracts.Version(k.key, old, changes); err != nil {
				return err
			}
			return inserts.Version(k.key, row, changes)
		}
	}
	if pairs, ok := r.stage.(plan.PairTask); ok {
		c.Pairs.Retract = func(left, right []byte) error {
			if err := r.begin(&w.frame.context); err != nil {
				return err
			}
			w.meter.Emit()
			w.load += rowLoad + len(left) + len(right)
			return pairs.Pair(k.key, left, right, 0)
		}
	}
}

// end ends the task, if the shard has had a retraction.
func (r *retractions) end() error {
	if r.own == nil {
		return nil
	}
	err := r.stage.End()
	r.own.Rows.AddRetracted(r.context.Rows)
	r.own.Built += r.context.Built
	r.own = nil
	return err
}

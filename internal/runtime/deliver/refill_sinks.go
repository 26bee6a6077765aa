package deliver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/internal/op/upsert"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/sink"
)

// A sink that upserts cannot keep the output of a lost attempt: the store does not know those rows, so no later batch
// would correct or delete them. The sink gets the stored rows of the last commit instead, with that commit's progress.

// refillBytes is the size above which the rows of a sink are streamed from the store.
const refillBytes = 8 << 20

// refillSinks takes the sinks k.Refilled and k.Rewritten back to head. at is the timestamp of records that have none.
func (c *Targets) refillSinks(ctx context.Context, head compute.Head, at time.Time, k Keeping) error {
	var rewritten []delivery
	for i, t := range c.sinks {
		deletes := slices.Contains(k.Refilled, t.name)
		if !deletes && !slices.Contains(k.Rewritten, t.name) {
			continue
		}
		like := sink.Output{Txid: head.Given[i].Txid, Epoch: c.epoch, Chain: head.Given[i].Chain, Time: at}
		out, err := withRecords(like, c.writtenRows(ctx, c.cfg.Plan.Sinks[i]), refillBytes, nil)
		if err != nil {
			return t.blame(err)
		}
		d := delivery{target: t, out: out}
		switch {
		case deletes:
			if err := c.refillSink(ctx, d); err != nil {
				return adviseNoDelete(t.blame(err))
			}
		case out.Stream != nil && !sink.Streams(t.Sink):
			if err := c.rewriteInPieces(ctx, d, k.Txid); err != nil {
				return t.blame(err)
			}
		default:
			rewritten = append(rewritten, d)
		}
	}
	return c.rewrite(ctx, rewritten...)
}

func adviseNoDelete(err error) error {
	if e, ok := errors.AsType[*batch.Error](err); ok {
		return phrase.AdviseAlso(e, phrase.Of("to write the sink's rows without deleting others, %s",
			cmdline.KeepOutput.With(cmdline.NoDelete).Run()))
	}
	return err
}

// writtenRows returns a record for each row that the committed batches have left in a sink that upserts.
func (c *Targets) writtenRows(ctx context.Context, s *plan.Sink) source {
	state := c.cfg.Plan.SinkTraits[s.Name].Rows
	return func(yield func(sink.Part) bool) error {
		snap, err := c.store().Snapshot()
		if err != nil {
			return err
		}
		defer snap.Close() //nolint:errcheck // it only reads
		return Encode(c.cfg.Plan, s, state, storedRows(ctx, snap, state, upsert.Written), yield)
	}
}

// refillSink writes the rows of a delivery, and deletes the rows that the lost attempt has added.
func (c *Targets) refillSink(ctx context.Context, d delivery) (err error) {
	if table, ok := sinkport.As[sinkport.Replacer](d.Sink); ok {
		return c.replace(ctx, table, d)
	}
	log, _ := sinkport.As[sinkport.Log](d.Sink)
	if d.out, err = withTombstones(ctx, log, d.out); err != nil {
		return err
	}
	return c.rewrite(ctx, d)
}

// refillOf returns the refill that gives a sink the rows and the progress of out. It keeps closed windows.
func (c *Targets) refillOf(ctx context.Context, name string, out *sink.Output) (r sinkport.Refill, err error) {
	r.Progress = sink.Progress{Txid: out.Txid, Epoch: out.Epoch, Chain: out.Chain}
	r.Bound = c.cfg.Plan.SinkWindows[name].Column
	r.Keep, err = c.earliestOpenBound(ctx, name)
	r.Rows = func(yield func(*sink.Record, error) bool) {
		for _, record := range out.All() {
			if record.Value != nil && !yield(record, nil) {
				return
			}
		}
		if err := out.Err(); err != nil {
			yield(nil, err)
		}
	}
	if tolerant(c.cfg.Plan) {
		r.Refused = func(_ []byte, cause string) { c.warnOfRefusal(name, cause) }
	}
	return r, err
}

func (c *Targets) replace(ctx context.Context, table sinkport.Replacer, d delivery) error {
	r, err := c.refillOf(ctx, d.name, d.out)
	if err != nil {
		return err
	}
	if err := table.Replace(ctx, r); err != nil {
		return err
	}
	d.progress = r.Progress
	return nil
}

func (c *Targets) warnOfRefusal(sink, cause string) {
	c.cfg.Logger.Warn("the sink's destination refuses a row and is filled without it", "sink", sink, "cause", cause)
}

// withTombstones adds to rows a tombstone for each other key that the log's last output has written.
func withTombstones(ctx context.Context, log sinkport.Log, rows *sink.Output) (*sink.Output, error) {
	topics := map[string]bool{}
	for _, r := range rows.All() {
		topics[log.KeyOf(r).Topic] = true
	}
	extra, err := log.LastKeys(ctx, slices.Sorted(maps.Keys(topics)))
	if err != nil {
		return nil, err
	}
	if len(extra) == 0 {
		return nil, batch.NewError(batch.Permanent, batch.CodeSinkDiffers, "",
			errors.New("the batch's records were not found in the destination, so the keys to delete are unknown"), "")
	}
	for _, r := range rows.All() {
		delete(extra, log.KeyOf(r))
	}
	maps.DeleteFunc(extra, func(_ sinkport.LogKey, isOurs bool) bool { return !isOurs })
	return afterTombstones(slices.SortedFunc(maps.Keys(extra), compareLogKeys), rows)
}

// afterTombstones returns rows, preceded by a tombstone for each of the keys.
func afterTombstones(keys []sinkport.LogKey, rows *sink.Output) (*sink.Output, error) {
	var tombstones []sink.Record
	for _, k := range keys {
		tombstones = append(tombstones, k.Tombstone())
	}
	return withRecords(*rows, func(yield func(sink.Part) bool) error {
		if len(tombstones) > 0 && !yield(sink.Part{Records: tombstones}) {
			return nil
		}
		return sourceOf(rows)(yield)
	}, refillBytes, nil)
}

// rewrite commits deliveries that belong to no batch.
func (c *Targets) rewrite(ctx context.Context, deliveries ...delivery) error {
	for _, d := range deliveries {
		d.cutFreely()
	}
	transactions, _ := byConnection(deliveries)
	for _, tx := range transactions {
		if err := c.prepareAccepted(ctx, tx); err != nil {
			return err
		}
		if err := tx.commit(ctx); err != nil {
			return err
		}
	}
	return nil
}

// rewriteInPieces is rewrite for a large delivery to a sink that takes no stream. Until the last piece, the sink holds
// the batch lost with a chain that no retry computes, so that no run continues after an interruption.
func (c *Targets) rewriteInPieces(ctx context.Context, d delivery, lost batch.Txid) error {
	left := d.out.Count
	for part := range d.out.Pieces() {
		if len(part.Records) == 0 {
			continue
		}
		piece := *d.out
		piece.Stream = nil
		piece.Parts = []sink.Part{part}
		piece.Count = int64(len(part.Records))
		left -= piece.Count
		if left > 0 {
			piece.Txid = lost
			piece.Chain = d.progress.Chain + 1
		}
		if err := c.rewrite(ctx, delivery{target: d.target, out: &piece}); err != nil {
			return err
		}
	}
	return d.out.Err()
}

// prepareAccepted prepares a transaction. If the pipeline skips bad records, it leaves out the rows that are refused,
// because the store also has those that the destination has refused before.
func (c *Targets) prepareAccepted(ctx context.Context, tx *transaction) error {
	for {
		screened, err := tx.screen(ctx, math.MaxInt32)
		for _, d := range tx.deliveries {
			err = cmp.Or(d.out.Err(), err)
		}
		d := &tx.deliveries[screened.Member]
		switch {
		case err != nil:
			return d.blame(err)
		case len(screened.Refused) == 0:
			tx.prepared = screened.Prepared
			return nil
		case !tolerant(c.cfg.Plan):
			return d.blame(batch.NewError(batch.Permanent, batch.CodeBadRecord, "",
				fmt.Errorf("a row cannot be written again: %s", screened.Refused[0].Cause),
				"change the destination so that it accepts the row, and repeat the command"))
		}
		if err := c.dropRefused(d, screened.Refused); err != nil {
			return d.blame(err)
		}
	}
}

// dropRefused removes the refused records from a delivery.
func (c *Targets) dropRefused(d *delivery, refusals []sink.Refusal) (err error) {
	refused := map[int]bool{}
	for _, r := range refusals {
		refused[r.Index] = true
		c.warnOfRefusal(d.name, r.Cause)
	}
	all := d.out
	d.out, err = withRecords(*all, func(yield func(sink.Part) bool) error {
		index := 0
		return sourceOf(all)(func(part sink.Part) bool {
			var accepted []sink.Record
			for _, r := range part.Records {
				if !refused[index] {
					accepted = append(accepted, r)
				}
				index++
			}
			return len(accepted) == 0 || yield(sink.Part{Records: accepted})
		})
	}, refillBytes, nil)
	if err == nil && d.out.Count == all.Count {
		return errBadRefusals
	}
	return err
}

package deliver

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/client/capacity"
	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/sink"
)

// transaction is the deliveries of a batch that commit together: those that share a connection to a database, or a
// single one.
type transaction struct {
	deliveries []delivery
	joiner     sinkport.Joiner // nil for a target that has its own transaction
	delivered  []sinkport.Member
	prepared   sinkport.Prepared
	took       time.Duration // the time that its targets have spent on it
}

// connection identifies the database connection on which the target can share a transaction, or returns "" if it
// commits alone. The dead-letter target always commits alone, because it must commit last.
func (t *target) connection() string {
	if j, ok := sinkport.As[sinkport.Joiner](t.Sink); ok && t.name != plan.DeadLettersSink {
		return j.Connection()
	}
	return ""
}

// byConnection groups deliveries. A group takes the position of its first delivery.
func byConnection(deliveries []delivery) (all []*transaction, shared map[string]*transaction) {
	shared = map[string]*transaction{}
	for _, d := range deliveries {
		connection := d.connection()
		tx := shared[connection]
		if tx == nil {
			tx = new(transaction)
			all = append(all, tx)
		}
		if connection != "" {
			shared[connection] = tx
			tx.joiner, _ = sinkport.As[sinkport.Joiner](d.Sink)
		}
		tx.deliveries = append(tx.deliveries, d)
	}
	return all, shared
}

// transactionsOf groups the deliveries of a batch, and adds the output that sinks on the same connection hold already.
func (c *Targets) transactionsOf(deliveries []delivery, res *compute.Result) []*transaction {
	all, shared := byConnection(deliveries)
	for i, t := range c.sinks {
		out := res.Outputs[i]
		if out == nil || !t.holds(out.Txid) {
			continue
		}
		if tx := shared[t.connection()]; tx != nil {
			tx.delivered = append(tx.delivered, sinkport.Member{Sink: t.Sink, Out: out, Delivered: true})
		}
	}
	return all
}

// prepareAll prepares all transactions or none. It begins with those that may take any time, because a transaction in
// Kafka would expire while it waits for them.
func (c *Targets) prepareAll(ctx context.Context, transactions []*transaction, res *compute.Result) error {
	var patient, others []*transaction
	for _, tx := range transactions {
		first := tx.deliveries[0]
		if first.name != plan.DeadLettersSink && capacity.DeadlineOf(first.Sink) == capacity.OfEachStep {
			patient = append(patient, tx)
		} else {
			others = append(others, tx)
		}
	}
	ordered := slices.Concat(patient, others)
	for i, tx := range ordered {
		if err := c.prepare(ctx, tx, res); err != nil {
			c.abort(ctx, ordered[:i])
			return err
		}
	}
	return nil
}

// prepare prepares a transaction, or returns a *RefusedError.
func (c *Targets) prepare(ctx context.Context, tx *transaction, res *compute.Result) error {
	if err := c.addSharedRows(ctx, tx, res); err != nil {
		return err
	}
	j := res.Job
	for i := range tx.deliveries {
		d := &tx.deliveries[i]
		c.passCutLog(d.target, j)
		if err := c.correctTombstones(ctx, d, res); err != nil {
			return d.blame(err)
		}
		if err := d.inMemory(j.Space); err != nil {
			return err
		}
	}
	limit := 1
	if tolerant(c.cfg.Plan) {
		limit = max(firstSearch, len(j.Refusals()))
	}
	tx.setClaimed(false) // they count as claimed again only if the call succeeds
	began := c.cfg.Now()
	screened, err := tx.screen(ctx, limit)
	tx.took = c.cfg.Now().Sub(began)
	for _, d := range tx.deliveries {
		err = cmp.Or(d.out.Err(), err)
	}
	d := tx.deliveries[screened.Member]
	if err != nil {
		c.failed = d.name
		c.sizer.note(tx, res, err)
		return d.blame(err)
	}
	tx.setClaimed(true)
	if len(screened.Refused) > 0 {
		return d.refusal(screened.Refused, j)
	}
	tx.prepared = screened.Prepared
	return nil
}

func (tx *transaction) screen(ctx context.Context, limit int) (sinkport.Screened, error) {
	switch first := tx.deliveries[0]; {
	case tx.joiner != nil:
		var members []sinkport.Member
		for _, d := range tx.deliveries {
			members = append(members, sinkport.Member{Sink: d.Sink, Out: d.out})
		}
		return tx.joiner.ScreenJointly(ctx, append(members, tx.delivered...), limit)
	case first.screens():
		refused, err := first.Sink.(sink.Screener).Screen(ctx, first.out, limit)
		return sinkport.Screened{Prepared: first.Sink, Refused: refused}, err
	default:
		return sinkport.Screened{Prepared: first.Sink}, first.Prepare(ctx, first.out)
	}
}

// commit commits a prepared transaction, and passes the outcome to the sizer.
func (c *Targets) commit(ctx context.Context, tx *transaction, res *compute.Result) error {
	began := c.cfg.Now()
	first := tx.deliveries[0]
	waited := first.waited()
	err := tx.commit(ctx)
	tx.took += c.cfg.Now().Sub(began) - (first.waited() - waited)
	if _, skipped := errors.AsType[*sinkport.SkippedError](err); skipped { // the target has seen all rows
		c.sizer.note(tx, res, nil)
	} else {
		c.sizer.note(tx, res, err)
	}
	return err
}

func (tx *transaction) commit(ctx context.Context) error {
	if err := tx.prepared.Commit(ctx); err != nil {
		tx.setClaimed(false)
		for _, d := range tx.deliveries {
			d.inDoubt = true
			d.interrupted = d.out.Txid
		}
		if ofStore, ok := errors.AsType[storeError](err); ok {
			return ofStore.error
		}
		return tx.deliveries[0].blame(err)
	}
	for _, d := range tx.deliveries {
		d.progress = sink.Progress{Txid: d.out.Txid, Epoch: d.out.Epoch, Chain: d.out.Chain}
		if d.table != nil {
			d.table.validated = d.progress
		}
	}
	return nil
}

// abort drops prepared transactions. Where that fails, the next claim does it.
func (c *Targets) abort(ctx context.Context, prepared []*transaction) {
	for _, tx := range prepared {
		if err := tx.prepared.Abort(ctx); err != nil {
			c.cfg.Logger.Debug("an abort failed", "sink", tx.deliveries[0].name, "error", err)
			tx.setClaimed(false)
		}
	}
}

func (tx *transaction) setClaimed(claimed bool) {
	for _, d := range tx.deliveries {
		d.claimed = claimed
	}
}

// HasUnclaimed reports whether the next delivery may claim a sink, which can change the result of Ties.
func (c *Targets) HasUnclaimed() bool {
	return slices.ContainsFunc(c.sinks, func(t *target) bool { return !t.claimed })
}

// Ties lists, for each claimed sink, the others that write to its topic or table, or to a table that a foreign key
// connects with it. The others include the sinks that an import has left out.
func (c *Targets) Ties() map[string][]string {
	ties := map[string][]string{}
	for _, t := range c.sinks {
		joiner, ok := sinkport.As[sinkport.Joiner](t.Sink)
		for _, other := range slices.Concat(c.sinks, c.omitted) {
			sharesTable := ok && other != t && joiner.Relation(other.Sink) != sinkport.Unrelated
			if sharesTable || c.sharesTopic(t, other) {
				ties[t.name] = append(ties[t.name], other.name)
			}
		}
	}
	return ties
}

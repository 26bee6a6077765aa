package engine

import (
	"github.com/tridentd/tridentd/internal/plan/roworder"
	"github.com/tridentd/tridentd/txstate"
)

// valueOrder is what a task knows about the order of its current value. It stays zero unless a later step needs it.
type valueOrder struct {
	// inherited is what an exchange has carried for the value: its order key or, if it has been stored, its origin.
	inherited []byte
	// sent counts the order keys that the task has made. A chain runs depth first, so this number orders the values of
	// one input by branch and then by emission.
	sent int64

	// These are set while the value is sent to an exchange.
	exchange int
	sortKey  []byte // its order key, if that exchange sorts
	carried  []byte // what the delta must contain, so that it can become inherited
}

// sortsFor reports whether the exchange to which the value is being sent sorts its input.
func (o *valueOrder) sortsFor(exchange int) bool { return o.sortKey != nil && o.exchange == exchange }

// send adds a delta of the current value for an exchange.
func (rc *rec) send(exchange int, key, delta []byte) error {
	return rc.sendThrough(exchange, exchange, key, delta)
}

// sendThrough is send for a delta that goes to the exchange first before it reaches its own.
func (rc *rec) sendThrough(first, exchange int, key, delta []byte) error {
	if o := &rc.order; o.sortsFor(exchange) {
		return rc.tc.Out[first].AddOrdered(key, o.sortKey, delta)
	}
	return rc.tc.Out[first].Add(key, delta)
}

// orderKeys makes the order keys of the values that one task sends to one step.
type orderKeys struct {
	to          *roworder.Step
	rangeIndex  int               // of a source task
	emits       roworder.Emission // of the operator before any other task
	key, origin []byte
}

// newOrderKeys returns nil if the step needs none.
func (p *Pipeline) newOrderKeys(b *builder, to *roworder.Step) *orderKeys {
	if !to.TakesKeys() {
		return nil
	}
	k := &orderKeys{to: to}
	b.begin = append(b.begin, func(rc *rec) {
		if rc.tc.Stage == 0 {
			k.rangeIndex = roworder.RangeOf(rc.tc.Batch, rc.tc.Partition)
		} else {
			k.emits = p.inflows.order.byStage[rc.tc.Partition.Source]
		}
	})
	return k
}

// next returns a new key for the current value. It is valid until the next call.
func (k *orderKeys) next(rc *rec) []byte {
	k.key = roworder.AppendNumber(k.appendInput(k.key[:0], rc), rc.order.sent)
	rc.order.sent++
	return k.key
}

// appendInput appends the key of the record or row with which the task has started its chain.
func (k *orderKeys) appendInput(dst []byte, rc *rec) []byte {
	byTime := k.emits.ByTime() || k.emits == roworder.Shuffled
	switch {
	case rc.tc.Stage == 0:
		return roworder.AppendRecord(dst, k.rangeIndex, rc.offset)
	case len(rc.order.inherited) > 0 && !k.emits.Stores():
		return append(dst, rc.order.inherited...)
	case byTime && rc.time != txstate.NoTime:
		return rc.appendOrigin(roworder.AppendResult(dst, rc.tc.Stage, rc.time))
	}
	return roworder.AppendTask(dst, rc.tc.Stage, rc.tc.Shard)
}

// appendOrigin appends the stored origin of the current value. Without one, it uses the value's record or else its key.
func (rc *rec) appendOrigin(dst []byte) []byte {
	switch {
	case len(rc.order.inherited) > 0:
		return append(dst, rc.order.inherited...)
	case rc.r != nil:
		return roworder.AppendSourceOrigin(dst, rc.tc.Partition, rc.offset)
	case rc.from != nil && rc.from.record:
		return roworder.AppendSourceOrigin(dst, rc.from.part, rc.from.offset)
	}
	return roworder.AppendOperatorOrigin(dst, rc.tc.Partition.Source, rc.key)
}

// beginSend prepares rc.order for sending the current value to the step's exchange.
func (k *orderKeys) beginSend(rc *rec, exchange int) {
	// Even an unused key would change a replay, because the origins that other steps store count the keys before them.
	if !k.to.TakesKeys() {
		return
	}
	o := &rc.order
	o.endSend() // a sender that diverts a late value has not ended
	o.exchange = exchange
	key := k.next(rc)
	if k.to.Sorts {
		o.sortKey = key
	}
	if !k.to.Carries {
		return
	}
	o.carried = key
	if k.to.Emits.Stores() || k.to.Emits == roworder.Framed {
		k.origin = roworder.AppendOrigin(k.origin[:0], rc.tc.Batch, key)
		o.carried = k.origin
	}
	if k.to.Emits == roworder.Sequenced || k.to.Emits == roworder.Framed {
		o.carried = roworder.InputOrigin(o.carried)
	}
}

func (o *valueOrder) endSend() { o.sortKey, o.carried = nil, nil }

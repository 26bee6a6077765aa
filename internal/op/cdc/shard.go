package cdc

import "github.com/tridentd/tridentd/internal/plan"

// shard is what an operator that takes events and notices knows about its current shard.
type shard struct {
	*layout
	timeline
	context      *plan.KeyContext
	common       []byte // see header
	storedHeader []byte // the key under which the header is stored
	dirty        bool   // the header has changed
}

// BeginShard implements plan.Segmenting. A shard has no timer of its own.
func (o *shard) BeginShard(c *plan.KeyContext, load plan.ShardLoad) (_ []byte, wake int64, _ error) {
	o.context, o.storedHeader = c, o.headerKey(c.Shard, load.Shards)
	b, err := found(c.Node(o.storedHeader))
	if err != nil {
		return nil, plan.NoWake, err
	}
	h, err := readHeader(b)
	o.timeline = timeline{start: h.horizon}
	o.common = h.common
	o.dirty = false
	return nil, plan.NoWake, err
}

// EndShard implements plan.Segmenting.
func (o *shard) EndShard(c *plan.KeyContext) int64 {
	if o.dirty {
		c.PutNode(o.storedHeader, (&header{*o.end(), o.common}).append(nil))
	}
	return plan.NoWake
}

// notify takes the batch's notices. A truncate concerns every row of the shard.
func (o *shard) notify(deltas [][]byte) error {
	truncates := false
	for _, d := range deltas {
		truncate, err := o.add(d)
		if err != nil {
			return err
		}
		truncates = truncates || truncate
	}
	o.dirty = true
	if truncates {
		return o.context.Output.(plan.SweepOutput).Sweep()
	}
	return nil
}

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

// notify takes the batch's notices. A truncate and the end of a snapshot concern every row of the shard.
func (o *shard) notify(deltas [][]byte) error {
	needsSweep := false
	for _, d := range deltas {
		sweeps, err := o.add(d)
		if err != nil {
			return err
		}
		needsSweep = needsSweep || sweeps
	}
	o.dirty = true
	if needsSweep {
		return o.context.Output.(plan.SweepOutput).Sweep()
	}
	return nil
}

package vecop

import (
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/op/ttl"
)

// sendUncombined sends each row of the block as a delta of its own, for an exchange that sorts them. The groups only
// supply their keys.
func (c *combiner) sendUncombined() error {
	for _, p := range c.paths {
		if err := c.sendRowsOf(p); err != nil {
			return err
		}
		p.sel = nil
	}
	if err := c.sendDistinct(); err != nil {
		return err
	}
	c.clear()
	c.resetPanes()
	if c.expires {
		c.runs.Reset(c.t.tc, int64(c.to.State.TTL.After))
	}
	return nil
}

func (c *combiner) sendRowsOf(p *combineStep) error {
	if len(p.sel) == 0 {
		return nil
	}
	c.singles = vec.Iota(c.singles, len(p.sel))
	for i, a := range c.accums {
		groups := c.singles
		if _, distinct := a.(*distinctAcc); distinct { // its values go to another exchange, by group
			groups = p.groups
		}
		a.Reset()
		a.Grow(len(p.sel))
		if bad, err := a.Add(p.args[i].column, p.bys[i].column, p.sel, groups); err != nil {
			c.overflow(p, i, p.groups[bad], err)
			return c.failed
		}
	}
	deltas := c.t.tc.Out[c.x.Slot]
	for n, row := range p.sel {
		c.cells = c.cells[:0]
		if c.expires {
			at := p.times.Int[p.record(n)]
			c.cells = c.runs.AppendSpan(c.cells, ttl.Span{First: at, Last: at})
		}
		for _, a := range c.accums {
			c.cells = a.Append(c.cells, n)
		}
		if err := deltas.AddOrdered(c.key(int(p.groups[n])), p.orderKeys.of(row), c.cells); err != nil {
			return tooLarge(phrase.Stream(c.to.Stream), err)
		}
	}
	return nil
}

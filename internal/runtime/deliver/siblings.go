package deliver

import (
	"context"
	"slices"

	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/internal/plan"
)

// Two sinks are siblings if they can write the same key to the same topic, and one of them upserts. A row can move
// between them, so they are held together, and their tombstones are corrected: see tombstones.go.

func (t *target) producer() sinkport.Producer {
	p, _ := sinkport.As[sinkport.Producer](t.Sink)
	return p
}

func (c *Targets) upserts(t *target) bool { return c.cfg.Plan.SinkTraits[t.name].Rows != "" }

// mayBeSiblings reports whether two sinks are siblings, provided that they write to one cluster.
func (c *Targets) mayBeSiblings(a, b *target) bool {
	if a.producer() == nil || b.producer() == nil || a.name == plan.DeadLettersSink || b.name == plan.DeadLettersSink {
		return false
	}
	return (c.upserts(a) || c.upserts(b)) && a.producer().Topics().MayShareKeys(b.producer().Topics())
}

// findSiblings sets target.siblings. It queries the brokers, because one cluster can have many addresses.
func (c *Targets) findSiblings(ctx context.Context) error {
	for _, t := range c.sinks {
		t.siblings = nil
	}
	if c.cfg.Abandons {
		return nil
	}
	for i, a := range c.sinks {
		for _, b := range c.sinks[:i] {
			c.warnOfDeletes(ctx, a, b)
			c.warnOfDeletes(ctx, b, a)
			if !c.mayBeSiblings(a, b) {
				continue
			}
			same, err := shareCluster(ctx, a, b)
			if err != nil {
				return err
			}
			if same {
				a.siblings = append(a.siblings, b)
				b.siblings = append(b.siblings, a)
				a.producer().PlaceKeysLike(b.producer())
				b.producer().PlaceKeysLike(a.producer())
			}
		}
	}
	return nil
}

// warnOfDeletes warns if t deletes by a condition in the topic of another sink. Such tombstones are not corrected, because
// they may be meant for the other sink's rows.
func (c *Targets) warnOfDeletes(ctx context.Context, t, other *target) {
	if t.producer() == nil || other.producer() == nil || c.upserts(t) || other.name == plan.DeadLettersSink {
		return
	}
	if own := t.producer().Topics(); !own.Deletes || !own.MayShareKeys(other.producer().Topics()) {
		return
	}
	if same, err := shareCluster(ctx, t, other); same || err != nil {
		c.cfg.Logger.Warn("the sink's tombstones can delete rows that another sink writes to the same topic",
			"sink", t.name, "other", other.name, "remedy", "if a key can move between them, let both upsert, or join them in one sink")
	}
}

func shareCluster(ctx context.Context, a, b *target) (bool, error) {
	topic := a.producer().Topics().Default
	ofA, err := a.producer().Identify(ctx, topic)
	if err != nil {
		return false, a.blame(err)
	}
	ofB, err := b.producer().Identify(ctx, topic)
	if err != nil {
		return false, b.blame(err)
	}
	return ofA.Matches(ofB), nil
}

// sharesTopic reports whether another sink is a sibling of t. For an omitted sink, the name of the topic decides: its
// key is unknown, and an outage of its cluster must not stop the run.
func (c *Targets) sharesTopic(t, other *target) bool {
	if slices.Contains(c.omitted, other) && t.producer() != nil && other.producer() != nil {
		return c.upserts(t) && t.producer().Topics().Default == other.producer().Topics().Default
	}
	return slices.Contains(t.siblings, other)
}

// othersOfTopic names the siblings that have the same default topic.
func (t *target) othersOfTopic() (names []string) {
	for _, sibling := range t.siblings {
		if sibling.producer().Topics().Default == t.producer().Topics().Default {
			names = append(names, sibling.name)
		}
	}
	return names
}

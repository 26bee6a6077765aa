package datadir

import (
	"context"
	"fmt"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// groupOffsets are the committed offsets of a consumer group.
type groupOffsets map[batch.Partition]int64

// readGroup returns the Kafka sources among sources, and the offsets that a group has in the cluster of each.
func (t *Target) readGroup(ctx context.Context, group string, sources []*plan.Source) ([]*plan.Source, groupOffsets, error) {
	var inKafka []*plan.Source
	offsets := groupOffsets{}
	for _, s := range sources {
		if s.Exporter == nil {
			continue
		}
		inKafka = append(inKafka, s)
		commits, err := readMirror(ctx, func() (txstate.Mirror, error) { return s.Exporter(quiet(), group) })
		if err != nil {
			return nil, nil, fmt.Errorf("group %s: %w", group, err)
		}
		for _, c := range commits {
			offsets[batch.Partition{Source: s.ID, Topic: c.Topic, Number: c.Number}] = c.Next
		}
	}
	if inKafka == nil {
		return nil, nil, errNoKafka(t.Plan.Name)
	}
	return inKafka, offsets, nil
}

// of returns the offset for a partition. A mirror translates no offset for an empty partition, which needs none.
func (g groupOffsets) of(s *emitter.Survey) (offset int64, ok bool) {
	if offset, ok := g[s.Partition]; ok {
		return offset, true
	}
	return s.Start, s.Start == s.LogEnd
}

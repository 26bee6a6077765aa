package polled

import (
	"context"
	"slices"

	"github.com/tridentd/tridentd/emitter"
)

var _ emitter.Surveyed = (*source)(nil)

// Survey implements emitter.Surveyed. A Log cannot be searched by time.
func (s *source) Survey(
	ctx context.Context, id string, framing emitter.Framing, _ emitter.Env, q emitter.SurveyQuery,
) ([]emitter.Survey, error) {
	c, err := s.client(id, framing)
	if err != nil {
		return nil, err
	}
	listed, err := c.list(ctx)
	if err != nil {
		return nil, err
	}
	var all []emitter.Survey
	for id, p := range listed {
		all = append(all, emitter.Survey{
			Partition: id, Start: p.Start, End: p.End, LogEnd: p.End, Begin: p.Start, At: -1, Identity: p.Identity,
		})
	}
	for _, at := range q.Saved {
		if _, exists := listed[at.Partition]; !exists && c.owns(at.Partition) {
			all = append(all, emitter.Unasked(at.Partition, listed.check(rangeAt(at))))
		}
	}
	slices.SortFunc(all, func(a, b emitter.Survey) int { return a.Compare(b.Partition) })
	return all, nil
}

package compute

import (
	"bytes"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// skipper keeps the records in Job.Skipped from a source's task. They still count as the batch's input.
type skipper struct {
	tc   *plan.TaskContext
	rows []plan.Rejected
}

// filter returns a chunk without its skipped records.
func (s *skipper) filter(c *batch.Chunk) *batch.Chunk {
	if len(s.tc.Skipped) == 0 {
		return c
	}
	kept := &batch.Chunk{Fields: c.Fields}
	for _, r := range c.Records {
		if !slices.Contains(s.tc.Skipped, txstate.Location{Partition: s.tc.Partition, Offset: r.Offset}) {
			kept.Records = append(kept.Records, r)
			continue
		}
		s.rows = append(s.rows, plan.Rejected{
			Kind: plan.RejectBad, Step: "skip-record", Cause: "the record was skipped on request",
			Offset: r.Offset, Timestamp: r.Timestamp, Key: bytes.Clone(r.Key), Value: bytes.Clone(r.Value),
			Headers: batch.CloneHeaders(r.Headers),
		})
	}
	return kept
}

// reject adds the skipped records to the rejected rows of the task, which has ended.
func (s *skipper) reject() error {
	if len(s.rows) == 0 {
		return nil
	}
	s.tc.Rejected = append(s.tc.Rejected, s.rows...)
	s.tc.SortRejected()
	return s.tc.CheckRejected()
}

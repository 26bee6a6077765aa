package compute

import (
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/format/hive"
	"github.com/tridentd/tridentd/internal/plan"
)

// Notices receives what the user should know about the input. No result depends on it. Its methods are called
// concurrently, and must not retain their arguments.
type Notices interface {
	// Table is called with each static table when a run has loaded it.
	Table(s *plan.Static, parts []plan.StaticPart)
	// Read is called with the records that a source's task gets, in every attempt of a batch.
	Read(from batch.Partition, c *batch.Chunk, inPath hive.Columns)
	// Rejected is called for each rejected row of a committed batch. A row that comes from no single record is at the
	// shard of its stage, without an offset.
	Rejected(at plan.Origin, r *plan.Rejected, deadLetter bool)
	// Warn is called for each warning of a committed batch's tasks.
	Warn(w plan.Warning)
}

// Notify passes the rejected rows and warnings of a committed batch to Config.Notices.
func (s *Stages) Notify(res *Result) {
	n := s.cfg.Notices
	if n == nil {
		return
	}
	for k, t := range res.Tasks {
		for _, w := range t.Warnings {
			n.Warn(w)
		}
		for _, r := range t.AllRejected {
			at := plan.Origin{Partition: t.Partition, Offset: r.Offset}
			if r.From != nil {
				at = *r.From
			} else if k >= len(res.Job.Ranges) {
				at.Offset = batch.NoOffset
			}
			n.Rejected(at, r, s.IsDeadLetter(r, t.Policy))
		}
	}
}

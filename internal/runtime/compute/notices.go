package compute

import (
	"fmt"
	"slices"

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
	// Warn is called for each warning of a committed batch's tasks, and for a key that a table gets from two partitions.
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

// warnOfMovedKey warns if the current shard of a table has records of one key from several partitions. The table does
// not store the partitions of its rows, so this shows only within a batch.
func (w *shardWorker) warnOfMovedKey() {
	source, notices := w.exchange.LatestOf, w.stages.cfg.Notices
	if source == "" || notices == nil || w.sawMovedKey {
		return
	}
	key, found := w.sorted.SharedKey()
	if !found {
		return
	}
	w.sawMovedKey = true
	// Only topics have consumer groups. It is usual for a later file to replace the rows of an earlier one.
	readsTopics := func(s *plan.Source) bool { return s.ID == source && s.Exporter != nil }
	if !slices.ContainsFunc(w.stages.plan.Sources, readsTopics) {
		return
	}
	notices.Warn(plan.Warning{
		Subject: "table " + w.exchange.Rows().Schema.Name + ", order of records",
		Text: fmt.Sprintf("the key %.100s arrives from more than one partition, so an older record can replace a newer one",
			w.keyText(key)),
		Remedy: "send all records of a key to one partition; if the topic has gained partitions, " +
			"send the current rows again once the pipeline has caught up",
	})
}

package compute

import (
	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
)

// PeekLog logs the first rows of each peek in one attempt of a batch. Stages call it in task order, also for tasks that
// failed, so the log does not depend on the number of cores. A nil PeekLog shows nothing.
type PeekLog struct {
	log   hclog.Logger
	txid  batch.Txid
	shown map[*plan.Peek]int
}

// NewPeekLog returns the log for an attempt of a batch.
func NewPeekLog(log hclog.Logger, txid batch.Txid) *PeekLog { return &PeekLog{log: log, txid: txid} }

// Show logs those of the rows that are among the first of their peek.
func (l *PeekLog) Show(rows []plan.Peeked) {
	if l == nil {
		return
	}
	for i := range rows {
		r := &rows[i]
		if l.shown[r.Peek] == r.Peek.Rows {
			continue
		}
		if l.shown == nil {
			l.shown = map[*plan.Peek]int{}
		}
		l.shown[r.Peek]++
		args := []any{
			"stream", r.Peek.Stream, "peek", r.Peek.N, "txid", uint64(l.txid),
			"partition", r.Partition.String(), "offset", r.Offset,
		}
		l.log.Info("peek", append(args, r.Fields...)...)
	}
}

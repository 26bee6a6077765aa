package exec

import (
	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
)

// peekLog logs the first rows of each peek in one attempt of a batch. Stages call it in task order, also for tasks that
// failed, so the log does not depend on the number of cores. A nil peekLog shows nothing.
type peekLog struct {
	log   hclog.Logger
	txid  batch.Txid
	shown map[*plan.Peek]int
}

// newPeekLog returns the log for an attempt of a batch.
func newPeekLog(log hclog.Logger, txid batch.Txid) *peekLog { return &peekLog{log: log, txid: txid} }

func (l *peekLog) show(rows []plan.Peeked) {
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

func (l *peekLog) showShards(shards []shardOutput) {
	for i := range shards {
		l.show(shards[i].peeked)
	}
}

package compute

import (
	"context"
	"errors"

	"github.com/tridentd/tridentd/batch"
)

// A batch of a few hundred changes has two or three in each shard. Beginning and ending a task for each shard then
// costs more than the rows do, and so do the many small outputs. Where the plan allows it, consecutive shards therefore
// share a task of the next stage. The schedule decides which shards share one, but no result depends on that.

const (
	// smallShardBytes is the mean size of a shard's deltas up to which shards share tasks.
	smallShardBytes = 16 << 10
	// claimsPerProc is the number of groups of shards per core. With several, all cores finish at about the same time.
	claimsPerProc = 4
	// noShard is the plan.TaskContext.Shard of a shared task.
	noShard = -1
)

// errNeedsShard ends a shared task in which an operator rejects a row.
var errNeedsShard = batch.NewError(batch.Permanent, batch.CodeInternal, "process",
	errors.New("a shared task cannot locate a rejected row"), "")

// runSharing is runShards, but lets small shards share tasks. A rejected row and an error are located by their shard,
// which a shared task does not know. So it fails on either, and the shards run again, each with a task of its own. It
// must not collect rejected rows meanwhile: they would count towards the memory limit twice.
func (s *Stages) runSharing(ctx context.Context, in *shardInput, shards []shardOutput) error {
	rejects := &s.pools().exchanges[in.Number].rejects
	if s.canShare(in, len(shards)) && !rejects.Load() {
		shared := *in
		shared.sharesTasks = true
		err := s.runShards(ctx, &shared, shards)
		if err == nil || batch.KindOf(err) != batch.Permanent {
			return err
		}
		for i := range shards {
			shards[i].discard()
		}
	}
	err := s.runShards(ctx, in, shards)
	rejects.Store(anyRejects(shards))
	return err
}

// canShare reports whether the n busy shards of an exchange may share tasks, and are small enough to gain from it.
func (s *Stages) canShare(in *shardInput, n int) bool {
	ordered := s.order == nil // the determinism check thus compares shared tasks with separate ones
	inMemory := in.spilled == nil && in.due.Runs == nil
	return in.exchange.SharesTasks && n > 1 && ordered && inMemory && len(in.Closing) == 0 &&
		deltaBytes(in.deltas) <= n*smallShardBytes
}

// claimSize returns how many consecutive shards a goroutine takes at a time.
func (s *Stages) claimSize(in *shardInput, shards int) int {
	if !in.sharesTasks {
		return 1
	}
	return max(shards/(claimsPerProc*s.cfg.Procs), 1)
}

func anyRejects(shards []shardOutput) bool {
	for i := range shards {
		if t := &shards[i].next; t.TaskOutput != nil && t.CountRejected() > 0 {
			return true
		}
	}
	return false
}

// discard resets the output to its state before the shard ran.
func (out *shardOutput) discard() {
	out.account.Release()
	*out = shardOutput{shard: out.shard, senders: out.senders}
}

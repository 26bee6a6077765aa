package admin

import (
	"context"
	"errors"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/operate/datadir"
)

// Abandon discards the batches of a stopped pipeline that are recorded but not committed, such as one that a sink
// rejects, and returns their number. The next run plans their records again, and the pipeline may change before it.
// Target.Pipeline must be the definition that recorded them. Abandon fails if a sink has committed one of them. An
// at-least-once sink may receive their records twice.
func Abandon(ctx context.Context, t Target) (batches int, err error) {
	return AbandonWithout(ctx, t)
}

// AbandonWithout is like [Abandon], but does not contact the named sinks and external states. Use it if a destination is
// lost, or holds a batch whose input is gone. They keep what they have of the batch, and a run refuses one that has it:
// pass such a sink to [ResetSinks], and list such a state in Options.Refill.
func AbandonWithout(ctx context.Context, t Target, names ...string) (batches int, err error) {
	err = t.do(ctx, changes, func(target *datadir.Target) error {
		u, err := datadir.Abandon(ctx, target, names, func(datadir.Uncommitted) error { return nil })
		if err == nil {
			batches = u.Batches
		}
		return err
	})
	return batches, err
}

// Repair lets a stopped pipeline whose disk has lost synced writes continue from its last intact commit, and returns
// how many commits are known to be lost. The next run rereads their records, so the sources must still hold them, and
// an at-least-once sink may receive their output twice. Repair changes nothing if the store is intact, and fails if a
// sink would refuse the repaired store. Other corruption needs [Restore].
func Repair(ctx context.Context, t Target) (lost int64, err error) {
	err = t.do(ctx, local, func(target *datadir.Target) error {
		_, err := datadir.Repair(ctx, target, t.timeout(), func(l datadir.Loss) error {
			lost = int64(l.Committed - l.Intact)
			return errors.Join(l.Refusals...)
		})
		return err
	})
	return lost, err
}

// Position selects the offset at which a partition continues.
type Position struct {
	to    datadir.ResetTo
	valid bool
}

// Earliest is the first offset that the source still holds.
func Earliest() Position { return Position{datadir.ResetTo{Kind: datadir.Earliest}, true} }

// Latest is the offset after the last record.
func Latest() Position { return Position{datadir.ResetTo{Kind: datadir.Latest}, true} }

// AtTime is the offset of the first record whose timestamp is at or after t.
func AtTime(t time.Time) Position {
	return Position{datadir.ResetTo{Kind: datadir.AtTime, Time: t}, true}
}

// AtOffset is the given offset.
func AtOffset(n int64) Position {
	return Position{datadir.ResetTo{Kind: datadir.AtOffset, Offset: n}, true}
}

// AtGroup is the offset that a Kafka consumer group has committed. Offsets that a mirror has translated for another
// cluster can lag, so that some records count twice. Sources that do not read Kafka keep their positions.
func AtGroup(name string) Position {
	return Position{datadir.ResetTo{Kind: datadir.AtGroup, Group: name}, name != ""}
}

// ResetOptions configures [ResetOffsets].
type ResetOptions struct {
	To Position // required
	// Source, Topic and Partition restrict the reset if they are set.
	Source, Topic string
	Partition     *int32
	// OutOfRange restricts the reset to partitions whose position the source no longer holds.
	OutOfRange bool
	// DryRun only reports what would change.
	DryRun bool
}

// Move is the change of one partition's position.
type Move struct {
	Partition batch.Partition
	From, To  int64 // the next offset to process, before and after
}

// ResetOffsets changes the source positions of a stopped pipeline, in a ledger entry of its own. States keep their
// rows, so records that are reread count twice and records that are skipped never count.
func ResetOffsets(ctx context.Context, t Target, o ResetOptions) (moves []Move, err error) {
	err = t.do(ctx, changes, func(target *datadir.Target) error {
		if !o.To.valid {
			return cmdline.UsageErrorf("ResetOptions.To is not set: use Earliest, Latest, AtTime, AtOffset or AtGroup")
		}
		reset, err := datadir.PlanReset(ctx, target, datadir.ResetOptions{
			To: o.To.to, Source: o.Source, Topic: o.Topic, Partition: o.Partition, OutOfRange: o.OutOfRange,
			Timeout: t.timeout(),
		})
		if err == nil && !o.DryRun && len(reset.Moves) > 0 {
			_, err = reset.Apply(ctx)
		}
		if err != nil {
			return err
		}
		for _, m := range reset.Moves {
			moves = append(moves, Move{Partition: m.Partition, From: m.From, To: m.To})
		}
		return nil
	})
	return moves, err
}

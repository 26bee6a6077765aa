package remote

import (
	"context"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/cluster/protocol"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/exchange"
	"github.com/tridentd/tridentd/txstate"
)

// This file holds the master's side of the output that slots deliver. slot_output.go holds the other side.

// LeaveToMaster has the master deliver all output of the batches up to a txid.
func (r *Dispatcher) LeaveToMaster(txid batch.Txid) {
	if r != nil {
		r.byMaster.Store(max(r.byMaster.Load(), uint64(txid)))
	}
}

// slotSinks returns the indices of the sinks whose output of a job the slots deliver.
func (r *Dispatcher) slotSinks(j *compute.Job) []int {
	if uint64(j.Txid) <= r.byMaster.Load() {
		return nil
	}
	return r.plan.SlotSinks()
}

// appendDivision appends to the job what slotOutput.read reads.
func (r *jobRun) appendDivision(b []byte) []byte {
	return enc.AppendBool(appendInts(b, r.bySlots), r.commits)
}

// lastKind has the slots send each other their output, and returns the kind of the call that prepares a batch.
func (r *jobRun) lastKind(ctx context.Context, tasks []compute.Task) (protocol.Kind, error) {
	kind := protocol.Prepare
	for _, t := range tasks {
		for _, kept := range t.Kept {
			if kept.Moves {
				_, err := r.callAll(ctx, protocol.Read, []byte{opSendOutput})
				return protocol.Offer, err
			}
			if kept.Records > 0 {
				kind = protocol.Offer
			}
		}
	}
	return kind, nil
}

// takeRefusals reads the refused rows from the replies to an Offer. A slot numbers a task's rows without the ones that
// the job's record already refuses, so their indices are adjusted here.
func (r *jobRun) takeRefusals(j *compute.Job, replies []*spill.Blocks) error {
	earlier := compute.ByOutlet(j.Refusals())
	for _, reply := range replies {
		body, err := reply.Bytes()
		if err != nil {
			return err
		}
		in := enc.NewReader(body)
		for _, row := range enc.ReadList(in, readRefusal) {
			for _, missing := range earlier[compute.Outlet{Sink: row.Sink, Task: row.Task}] {
				if missing.Index <= row.Index {
					row.Index++
				}
			}
			r.refused = append(r.refused, row)
		}
		if err := in.Done(); err != nil {
			return malformed(err)
		}
	}
	return nil
}

// Refused returns the rows of a prepared job that the targets of the slots have refused. The slots have left them out.
func (r *Dispatcher) Refused(j *compute.Job) []txstate.Refusal {
	if r == nil {
		return nil
	}
	return slices.Clone(j.Runner.(*jobRun).refused)
}

// appendRefusal appends a refusal of a sink.
func appendRefusal(b []byte, r txstate.Refusal) []byte {
	b = exchange.AppendPartition(enc.AppendString(enc.AppendString(b, r.Sink), r.Cause), r.Task)
	return enc.AppendUint64(enc.AppendVarint(b, r.Index), r.Digest)
}

func readRefusal(in *enc.Reader) txstate.Refusal {
	return txstate.Refusal{
		Sink: in.String(), Cause: in.String(), Task: exchange.ReadPartition(in), Index: in.Varint(), Digest: in.Uint64(),
	}
}

package remote

import (
	"cmp"
	"context"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/cluster/protocol"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/calls"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/state"
)

// A plan.Call is a lookup whose rows the master has. The slots keep the deltas, and add the keys to their replies. The
// master asks the service or reads the ledger, and sends each slot the answers for its keys.

// pageBytes is about the most bytes of answers that the master sends to all slots in one step.
const pageBytes = 2 << 20

// The number of a slot must fit in the tag of a spill.Entry.
const _ = byte(plan.MaxSlots - 1)

// writeQuestions adds the keys that tasks have for each call to a reply. True precedes a key, and false ends a call.
func (r *slotRun) writeQuestions(w *messageWriter, tasks []compute.Task) {
	for _, exchange := range r.program.Calls {
		keys := compute.KeysFor(r.space, tasks, exchange)
		for _, key := range distinctKeys(keys) {
			w.block = enc.AppendBytes(enc.AppendBool(w.block, true), key)
			w.endItem()
		}
		keys.Discard()
		w.block = enc.AppendBool(w.block, false)
		w.endItem()
	}
}

// readQuestions reads what writeQuestions has written on a slot.
func (r *jobRun) readQuestions(slot int, from *messageReader) {
	for _, exchange := range r.master.program.Calls {
		x := &r.exchanges[exchange]
		if x.questions == nil {
			x.questions = r.space.NewSortBuffer()
		}
		for in := from.item(); in.Bool(); in = from.item() {
			x.questions.Add(0, spill.Entry{Tag: byte(slot), Key: in.Bytes()})
		}
	}
}

// Ask implements compute.Runner.
func (r *jobRun) Ask(ctx context.Context, j *compute.Job, exchange int, _ []compute.Task) (*calls.Sheet, error) {
	return j.Answers.Answer(ctx, r.master.plan.Exchanges[exchange].Call(), r.exchanges[exchange].questions)
}

// answerCalls sends the slots the answers for the calls in the next round.
func (r *jobRun) answerCalls(ctx context.Context, j *compute.Job) error {
	for _, exchange := range r.master.program.Calls {
		x := &r.exchanges[exchange]
		if x.op != opServe {
			continue
		}
		sheet, err := r.Ask(ctx, j, exchange, r.tasks)
		if err != nil {
			return err
		}
		if err := r.sendAnswers(ctx, exchange, sheet.Read()); err != nil {
			return err
		}
		x.questions.Discard()
		x.op = opExchange
	}
	return nil
}

func (r *jobRun) sendAnswers(ctx context.Context, exchange int, answers *calls.Cursor) error {
	slots := r.master.plan.Cluster.Slots
	pages := make([][]byte, slots)
	size := 0
	// A slot may have asked for a key in several steps. sent has the last key that each slot has got.
	sent := map[byte]string{}
	for _, q := range r.exchanges[exchange].questions.All() {
		if last, ok := sent[q.Tag]; ok && last == string(q.Key) {
			continue
		}
		sent[q.Tag] = string(q.Key)
		if !answers.Find(q.Key) {
			break // the sheet has every key, so it has become unreadable
		}
		if size >= pageBytes {
			if err := r.sendPages(ctx, pages); err != nil {
				return err
			}
			pages = make([][]byte, slots)
			size = 0
		}
		if pages[q.Tag] == nil {
			pages[q.Tag] = appendInt([]byte{opAnswers}, exchange)
		}
		pages[q.Tag] = enc.AppendBytes(enc.AppendBytes(pages[q.Tag], q.Key), answers.Answer)
		size += len(q.Key) + len(answers.Answer)
	}
	if err := cmp.Or(r.space.Err(), answers.Err()); err != nil {
		return err
	}
	return r.sendPages(ctx, pages)
}

func (r *jobRun) sendPages(ctx context.Context, pages [][]byte) error {
	_, err := r.combine(r.call(ctx, protocol.Compute, pages))
	return err
}

// takeAnswers adds a page of answers to the rows that a lookup has found.
func (r *slotRun) takeAnswers(in *enc.Reader) error {
	inbox := &r.inputs[readIndex(in, len(r.inputs))]
	for len(in.Rest()) > 0 && in.Err() == nil {
		row := spill.WriteEntry(state.Write{Op: state.Set, Key: in.Bytes(), Value: in.Bytes()})
		r.rowsIn(&inbox.found).Add(state.ShardOf(row.Key, r.program.Shards), row)
	}
	return malformed(in.Err())
}

package deliver

import (
	"cmp"

	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/deadletter"
	"github.com/tridentd/tridentd/txstate"
)

// Piece is some records of one task that go to one slot, in order.
type Piece struct {
	sink.Part
	// Indices has the position of each record in the task's output. It is nil if the piece is the task's whole output.
	Indices []int64
}

func (p *Piece) index(record int) int64 {
	if p.Indices == nil {
		return int64(record)
	}
	return p.Indices[record]
}

// Pieces yields a slot's output for one sink in task order, until yield returns false. Each call yields the same
// records, in memory that it does not reuse.
type Pieces func(yield func(Piece) bool) error

// parts is the source of the records.
func (all Pieces) parts(yield func(sink.Part) bool) error {
	return all(func(p Piece) bool { return yield(p.Part) })
}

// refusals returns the records that a target has refused, in the ledger's form.
func (all Pieces) refusals(found []sink.Refusal, name string) (rows []txstate.Refusal, _ error) {
	position := 0
	err := all(func(p Piece) bool {
		for i := 0; i < len(p.Records) && len(found) > 0; i++ {
			if found[0].Index == position+i {
				rows = append(rows, txstate.Refusal{
					Sink: name, Task: p.Partition, Index: p.index(i), Digest: compute.RecordDigest(&p.Records[i]),
					Cause: deadletter.ShortCause(found[0].Cause),
				})
				found = found[1:]
			}
		}
		position += len(p.Records)
		return len(found) > 0
	})
	if err == nil && len(found) > 0 {
		err = errBadRefusals
	}
	return rows, err
}

// without leaves out the records that a target has refused, whose positions ascend.
func (all Pieces) without(refused []sink.Refusal) Pieces {
	return func(yield func(Piece) bool) error {
		ahead, end := refused, 0
		return all(func(p Piece) bool {
			first := end
			end += len(p.Records)
			if len(ahead) == 0 || ahead[0].Index >= end {
				return yield(p)
			}
			rest := Piece{Part: sink.Part{Partition: p.Partition}}
			for i := range p.Records {
				if len(ahead) > 0 && ahead[0].Index == first+i {
					ahead = ahead[1:]
					continue
				}
				rest.Records = append(rest.Records, p.Records[i])
				rest.Indices = append(rest.Indices, p.index(i))
			}
			return len(rest.Records) == 0 || yield(rest)
		})
	}
}

// outputFor returns a copy of out with the records that read yields. A target that takes no stream gets them all in
// memory, and that memory is charged to the account whole.
func (s *Slot) outputFor(t *slotTarget, out sink.Output, read source, whole *spill.Account) (*sink.Output, error) {
	if !sink.Streams(t.Sink) {
		return withRecords(out, pinning(read, whole), 0, nil)
	}
	var limit int64
	if budget := s.cfg.Memory.Budget; budget > 0 { // one worker may have all slots
		limit = max(budget/int64(2*s.cfg.Plan.Cluster.Slots), 1)
	}
	return withRecords(out, read, limit, nil)
}

// pinning returns a source that pins the records that it yields.
func pinning(read source, account *spill.Account) source {
	return func(yield func(sink.Part) bool) (refusal error) {
		size := 0
		err := read(func(p sink.Part) bool {
			for i := range p.Records {
				size += p.Records[i].Size()
			}
			refusal = account.Pin(size, &wholeOutput)
			return refusal == nil && yield(p)
		})
		return cmp.Or(refusal, err)
	}
}

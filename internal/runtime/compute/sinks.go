package compute

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/state"
)

// SinksState is the state that holds the progress of each sink, which its target must have once the batch has
// committed.
const SinksState = "_sinks"

// SinksSchema describes SinksState.
func SinksSchema() state.Schema {
	return state.Schema{
		Name: SinksState, Kind: "rows",
		Key: []state.Column{{Name: "sink", Type: "string"}},
		Values: []state.Column{
			{Name: "txid", Type: "int"},
			{Name: "records", Type: "int"}, // of all batches so far
			{Name: "chain", Type: "string"},
		},
	}
}

// Given sums up the output of one sink up to some batch.
type Given struct {
	Txid    batch.Txid // the last batch that had output for the sink, or 0
	Records int64
	Chain   uint64
}

// Progress returns the progress of a target that holds exactly this output.
func (g Given) Progress(epoch batch.Epoch) sink.Progress {
	return sink.Progress{Txid: g.Txid, Epoch: epoch, Chain: g.Chain}
}

// LoadGiven reads what a pipeline's sinks were given up to the last committed batch.
func LoadGiven(ctx context.Context, p *plan.Plan, db Store) ([]Given, error) {
	if len(p.Sinks) == 0 {
		return nil, nil
	}
	all := make([]Given, len(p.Sinks))
	r, err := db.State(SinksState)
	if err != nil {
		return nil, err
	}
	for i, s := range p.Sinks {
		row, ok, err := r.Get(ctx, sinkKey(s.Name))
		if err != nil {
			return nil, err
		}
		if !ok {
			continue
		}
		if all[i], err = parseGiven(row); err != nil {
			damaged := phrase.NewError(batch.Permanent, batch.CodeStoreDamaged, "open", phrase.Errorf("%s, sink %s: %w", phrase.State(SinksState), s.Name, err), remedy.Restore)
			damaged.Pipeline = p.Name
			return nil, damaged
		}
	}
	return all, nil
}

func sinkKey(name string) []byte { return value.AppendKey(nil, value.StringOf(name)) }

func (g Given) row() []byte {
	return rowOf(value.IntOf(int64(g.Txid)), value.IntOf(g.Records), value.StringOf(fmt.Sprintf("%016x", g.Chain)))
}

func parseGiven(row []byte) (g Given, err error) {
	var cols [3]value.Value
	for i := range cols {
		if cols[i], row, err = value.DecodeBinary(row); err != nil {
			return Given{}, err
		}
	}
	if cols[0].Kind() != value.Int || cols[1].Kind() != value.Int || cols[2].Kind() != value.String || len(row) > 0 {
		return Given{}, errors.New("the row isn't a txid, a count and a digest")
	}
	g = Given{Txid: batch.Txid(cols[0].Int()), Records: cols[1].Int()}
	g.Chain, err = strconv.ParseUint(cols[2].Str(), 16, 64)
	return g, err
}

// RecordsFor counts the task's records for sink i.
func (t *Task) RecordsFor(i int) int64 {
	if t.spilled == nil || t.spilled[i] == nil {
		return int64(len(t.RecordsOf(i))) + t.KeptFor(i).Records
	}
	n, _ := t.spilled[i].Size()
	return n
}

// outputFor returns the tasks' records for sink i, as a stream if any have spilled. The records that slots have kept
// are only counted, and kept is the sum of their digests.
func (r *Result) outputFor(i int) (_ *sink.Output, kept uint64) {
	out, spilled := &sink.Output{Txid: r.Job.Txid, Time: r.Job.Time}, false
	for k := range r.Tasks {
		t := &r.Tasks[k]
		if records := t.RecordsOf(i); len(records) > 0 {
			out.Parts = append(out.Parts, sink.Part{Partition: t.Partition, Records: records})
		}
		out.Count = out.Count + t.RecordsFor(i)
		kept = kept + t.KeptFor(i).Digest
		spilled = spilled || t.spilled != nil && t.spilled[i] != nil
	}
	if !spilled {
		return out, kept
	}
	out.Parts, out.Stream = nil, sink.NewStream(func(yield func(sink.Part) bool) (err error) {
		for k, more := 0, true; k < len(r.Tasks) && more && err == nil; k++ {
			t := &r.Tasks[k]
			if len(t.RecordsOf(i)) > 0 {
				more = yield(sink.Part{Partition: t.Partition, Records: t.RecordsOf(i)})
			} else if t.RecordsFor(i) > 0 {
				err = plan.SpilledRecords(t.spilled[i], func(records []sink.Record) bool {
					more = yield(sink.Part{Partition: t.Partition, Records: records})
					return more
				})
			}
		}
		return err
	})
	out.Stream.Room = r.Job.Space.Ceiling()
	return out, kept
}

// fedSinks reports, for each of n sinks, whether a task has records for it.
func (r *Result) fedSinks(n int) []bool {
	fed := make([]bool, n)
	for k := range r.Tasks {
		t := &r.Tasks[k]
		for i := range t.Sinks {
			fed[i] = fed[i] || t.RecordsFor(i) > 0
		}
	}
	return fed
}

// assembleSinks collects each sink's output in task order, extends the sink's chain and notes it in SinksState.
func (p *Program) assembleSinks(res *Result, before []Given) error {
	if len(p.plan.Sinks) == 0 {
		return nil
	}
	res.Outputs, res.Carry.Given = make([]*sink.Output, len(p.plan.Sinks)), before
	res.adoptedChains = nil
	var changes rowLog
	fed := res.fedSinks(len(p.plan.Sinks))
	for i, s := range p.plan.Sinks {
		if !fed[i] && s.Name != plan.DeadLettersSink && res.Job.Record == nil {
			continue
		}
		out, kept := res.outputFor(i)
		if s.Name == plan.DeadLettersSink {
			if err := p.addLetters(res, out); err != nil {
				return err
			}
		}
		records := out.Count
		switch adopted, ok := res.Job.adoptedSink(s.Name); {
		case ok:
			out.Chain, records = adopted.Chain, adopted.Records
		case out.Count == 0 && !res.Job.notesEmptyOutput(s.Name):
			continue
		case s.Name == plan.DeadLettersSink:
			out.Chain = p.lettersChain(res, before[i].Chain, out)
		default:
			out.Chain = summedOutputDigest(before[i].Chain, out, kept)
		}
		out.Chain = res.adoptSinkChain(s.Name, out.Chain)
		after := Given{Txid: out.Txid, Records: before[i].Records + records, Chain: out.Chain}
		if changes == nil {
			res.Carry.Given = slices.Clone(before)
		}
		res.Outputs[i], res.Carry.Given[i] = out, after
		changes.put(p.Shards, sinkKey(s.Name), after.row())
	}
	res.add(writeSetOf(SinksState, changes.lastWrites()))
	return res.Job.Space.Err()
}

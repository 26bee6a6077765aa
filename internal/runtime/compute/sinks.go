package compute

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// SinksState is the state that holds the progress of each sink, which its target must have once the batch has
// committed.
const SinksState = "_sinks"

// SinksSchema describes it.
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
	Txid    batch.Txid // the last that had something for it; 0: none had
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
			damaged := batch.NewError(batch.Permanent, batch.CodeStoreDamaged, "open", fmt.Errorf("state %s, sink %s: %w", SinksState, s.Name, err), remedy.Restore)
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

// assembleSinks collects each sink's output in task order, extends the sink's chain and notes it in SinksState.
func (p *Program) assembleSinks(res *Result, before []Given) error {
	if len(p.plan.Sinks) == 0 {
		return nil
	}
	res.Outputs, res.Carry.Given = make([]*sink.Output, len(p.plan.Sinks)), slices.Clone(before)
	w := NewRowWriter(p.Shards)
	for i, s := range p.plan.Sinks {
		out := &sink.Output{Txid: res.Job.Txid, Time: res.Job.Time}
		for _, t := range res.Tasks {
			if records := t.Sinks[i]; len(records) > 0 {
				if res.Job.Semantics == txstate.SemanticsInitial && !s.KeepsEmpty {
					nullLeadingEmpties(records)
				}
				out.Parts = append(out.Parts, sink.Part{Partition: t.Partition, Records: records})
				out.Count += int64(len(records))
			}
		}
		if s.Name == plan.DeadLettersSink {
			if err := p.addLetters(res, out); err != nil {
				return err
			}
		}
		switch {
		case out.Count == 0 && !res.isCorrectedAndHeldBy(s.Name):
			continue
		case s.Name == plan.DeadLettersSink:
			out.Chain = p.lettersChain(res, before[i].Chain, out)
		default:
			out.Chain = OutputDigest(before[i].Chain, out)
		}
		out.Chain = res.adoptSinkChain(s.Name, out.Chain)
		after := Given{Txid: out.Txid, Records: before[i].Records + out.Count, Chain: out.Chain}
		res.Outputs[i], res.Carry.Given[i] = out, after
		w.Set(sinkKey(s.Name), after.row())
	}
	res.add(w.writeSet(SinksState, nil))
	return nil
}

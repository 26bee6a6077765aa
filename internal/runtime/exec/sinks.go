package exec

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

// SinksState is the state that says what each sink was given last: what its target must hold once the batch has committed.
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

// given is what one sink was given up to some batch.
type given struct {
	txid    batch.Txid // the last that had something for it; 0: none had
	records int64
	chain   uint64
}

func (g given) progress(epoch batch.Epoch) sink.Progress {
	return sink.Progress{Txid: g.txid, Epoch: epoch, Chain: g.chain}
}

// loadGiven reads what a pipeline's sinks were given up to the last committed batch.
func loadGiven(ctx context.Context, p *plan.Plan, db stateStore) ([]given, error) {
	if len(p.Sinks) == 0 {
		return nil, nil
	}
	all := make([]given, len(p.Sinks))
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

func (g given) row() []byte {
	return rowOf(value.IntOf(int64(g.txid)), value.IntOf(g.records), value.StringOf(fmt.Sprintf("%016x", g.chain)))
}

func parseGiven(row []byte) (g given, err error) {
	var cols [3]value.Value
	for i := range cols {
		if cols[i], row, err = value.DecodeBinary(row); err != nil {
			return given{}, err
		}
	}
	if cols[0].Kind() != value.Int || cols[1].Kind() != value.Int || cols[2].Kind() != value.String || len(row) > 0 {
		return given{}, errors.New("the row isn't a txid, a count and a digest")
	}
	g = given{txid: batch.Txid(cols[0].Int()), records: cols[1].Int()}
	g.chain, err = strconv.ParseUint(cols[2].Str(), 16, 64)
	return g, err
}

// assembleSinks collects each sink's output in task order, extends the sink's chain and notes it in SinksState.
func (p *program) assembleSinks(res *result, before []given) error {
	if len(p.plan.Sinks) == 0 {
		return nil
	}
	res.outputs, res.carry.given = make([]*sink.Output, len(p.plan.Sinks)), slices.Clone(before)
	w := newRowWriter(p.shards)
	for i, s := range p.plan.Sinks {
		out := &sink.Output{Txid: res.job.Txid, Time: res.job.Time}
		for _, t := range res.tasks {
			if records := t.Sinks[i]; len(records) > 0 {
				if res.job.semantics == txstate.SemanticsInitial && !s.KeepsEmpty {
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
		case out.Count == 0:
			continue
		case s.Name == plan.DeadLettersSink:
			out.Chain = p.lettersChain(res, before[i].chain, out)
		default:
			out.Chain = outputDigest(before[i].chain, out)
		}
		after := given{txid: out.Txid, records: before[i].records + out.Count, chain: out.Chain}
		res.outputs[i], res.carry.given[i] = out, after
		w.Set(sinkKey(s.Name), after.row())
	}
	res.add(w.writeSet(SinksState, nil))
	return nil
}

package vecop

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/op/asof"
	"github.com/tridentd/tridentd/internal/op/stored"
	"github.com/tridentd/tridentd/internal/op/upsert"
	"github.com/tridentd/tridentd/internal/plan"
)

// linkAsOf sets plan.State.AsOf for each table with a history, and for each lookup in one.
func linkAsOf(g *stages.Graph, p *plan.Plan) {
	histories := map[*stages.Operator]*plan.AsOf{}
	for _, x := range g.Operators {
		if table, ok := x.Node.(*rel.Latest); ok && table.History > 0 {
			histories[x] = &plan.AsOf{Table: x.TimeSources, Keep: table.History}
			p.Exchanges[x.ChangeSlot()].OwnState().AsOf = histories[x]
		}
		lookup, ok := x.Node.(*rel.StateLookup)
		if !ok || !lookup.AsOf() {
			continue
		}
		own := &plan.AsOf{Table: x.TimeSources, Keep: lookup.Retention, Step: x.Inputs[0].Label}
		p.Exchanges[x.Slot].OwnState().AsOf = own
		histories[x.In].AllowedLateness = max(histories[x.In].AllowedLateness, x.DownstreamLateness)
		for i, s := range g.Sources {
			readsSource := func(in *stages.Step) bool { return slices.Contains(in.Rows.Sources, s.Scan.Source) }
			if slices.ContainsFunc(x.Entries, readsSource) {
				own.AddReader(i, p.Sources[i])
				histories[x.In].AddReader(i, p.Sources[i])
			}
		}
	}
}

// markLookedUp sets plan.State.LookedUp. lasts holds the index of each operator's last exchange.
func markLookedUp(g *stages.Graph, all []*plan.Exchange, lasts []int) {
	var tables []int                         // the sources of the tables that have been looked up so far
	feeds := make([][]int, len(g.Operators)) // by operator: the sources whose rows reach it
	first := 0
	for i, x := range g.Operators {
		feeds[i] = feedingSources(g, x, feeds)
		direct := feeds[i]
		if lookup, ok := x.Node.(*rel.StateLookup); ok && lookup.AsOf() {
			tables = append(tables, x.TimeSources...)
			direct = feeds[x.In.Index] // it has the clock of its table
		}
		isPeer := func(source int) bool { return slices.Contains(direct, source) || !slices.Contains(tables, source) }
		for _, e := range all[first : lasts[i]+1] {
			if st := e.OwnState(); st != nil && len(tables) > 0 {
				st.LookedUp = slices.DeleteFunc(slices.Clone(st.TimeSources), isPeer)
			}
		}
		first = lasts[i] + 1
	}
}

// feedingSources returns the indices of the sources whose rows reach an operator, given those of the earlier operators.
func feedingSources(g *stages.Graph, x *stages.Operator, earlier [][]int) (sources []int) {
	for _, s := range x.Feeders {
		if s.After == nil {
			sources = append(sources, slices.Index(g.Sources, s))
		} else {
			sources = append(sources, earlier[s.After.Index]...)
		}
	}
	if x.Shared != nil {
		sources = append(sources, earlier[x.Shared.Index]...)
	}
	slices.Sort(sources)
	return slices.Compact(sources)
}

// asOfStep rejects the rows whose version cannot be determined, and sends the others.
type asOfStep struct {
	*changeStep
	versions string    // the state of the table's versions
	history  plan.AsOf // without its readers
	oldest   int64     // the earliest time whose versions are still kept
	kept     []int32

	mark      plan.Watermark // rows before it can be late for the operators downstream
	partition int64          // see task.refPartition
}

func newAsOfStep(s *changeStep, table *stages.Operator) *asOfStep {
	step := &asOfStep{
		changeStep: s, versions: stored.Of(table).Auxiliary.Name,
		history: plan.AsOf{Table: table.TimeSources, Keep: table.Node.(*rel.Latest).History},
	}
	if s.out.to.Next.CanBeLate {
		s.head = step.appendIfBehind
	}
	return step
}

// appendIfBehind marks a row that is behind the watermark. It gets the location of its record, in case it is rejected later.
func (s *asOfStep) appendIfBehind(dst []byte, record int32) []byte {
	if !s.t.stage.CanBeLate || s.t.neverLate || !s.mark.Passed(s.t.times.Int[record]) {
		return dst
	}
	return s.t.ref(s.partition, record).Append(asof.AppendBehind(dst))
}

func (s *asOfStep) begin(tc *plan.TaskContext) {
	s.oldest = tc.Cutoffs.Of(s.versions, &s.history, tc.Watermarks)
	s.mark = tc.Watermark(s.out.to.AllTimeSources)
	s.partition = s.t.refPartition()
}

func (s *asOfStep) run(sel []int32) []int32 {
	s.kept = s.kept[:0]
	for _, i := range sel {
		v := s.columns[0].Value(int(i))
		if v.IsNull() {
			s.reject(i, "as_of is null")
			continue
		}
		switch at, err := value.Nanos(v.Time()); {
		case err != nil:
			s.reject(i, "as_of: "+err.Error())
		case at < s.oldest:
			s.t.rejected = append(s.t.rejected, rejection{
				record: s.f.records[i], kind: plan.RejectLate, step: s.label, remedy: remedy.BeforeHistory,
				cause: fmt.Sprintf("as_of is %s, and the table's history starts at %s", plan.TimeText(at), plan.TimeText(s.oldest)),
			})
		default:
			s.kept = append(s.kept, i)
		}
	}
	return s.changeStep.run(s.kept)
}

// asOfStage looks up the version for each row that stops waiting.
type asOfStage struct {
	*lookupStage
	table stored.States
	key   []byte
}

// Begin implements plan.StageTask.
func (s *asOfStage) Begin(tc *plan.TaskContext) error { return s.stage.Begin(tc) }

// Row implements plan.StageTask.
func (s *asOfStage) Row(key, b []byte) error {
	if s.exchange.Retracted {
		r, err := asof.ReadReleased(b)
		if err != nil {
			return s.malformed(key, err)
		}
		b = r.Row
		s.key = r.AppendIdentity(append(s.key[:0], key...))
		if r.Final {
			return s.final(s.key)
		}
		if s.rowIdentity, err = s.changed(s.key); err != nil || r.Deleted {
			return err
		}
	}
	b, err := s.readIfBehind(b)
	if err != nil {
		return s.malformed(key, err)
	}
	clear(s.row)
	at, b, err := value.DecodeBinary(b)
	if err == nil {
		err = s.readFields(0, b)
	}
	if err == nil && s.carries {
		err = s.inheritOrigin(key, b, at.Nanos())
	}
	if err != nil {
		return s.malformed(key, err)
	}
	versionAt := asof.VersionAt
	if s.exchange.In.Relayed {
		versionAt = upsert.RowAt
	}
	version, err := versionAt(s.t.tc, s.table.Auxiliary.Name, s.table.Index.Name, key, at.Nanos())
	if err == nil && version != nil {
		err = s.decode(key, bytes.Clone(version))
	}
	switch {
	case err != nil:
		return s.malformed(key, err)
	case version != nil:
		for k, i := range s.wanted {
			s.row[s.carried[1][k]] = s.decoded[i]
		}
	case !s.lookup.Outer[0]:
		return nil
	}
	return s.emit(key, at.Nanos())
}

// readIfBehind reads what appendIfBehind has appended, and returns the rest of the row.
func (s *asOfStage) readIfBehind(row []byte) (rest []byte, err error) {
	s.ref = recordRef{}
	rest, isBehind := asof.CutBehind(row)
	if isBehind {
		if rest, err = s.ref.Read(rest); err != nil {
			return nil, err
		}
	}
	return rest, s.splitBlock(!isBehind)
}

package vecop

import (
	"fmt"
	"math"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/asof"
	"github.com/tridentd/tridentd/internal/op/stored"
	"github.com/tridentd/tridentd/internal/op/upsert"
	"github.com/tridentd/tridentd/internal/plan"
)

// asOfStep rejects the rows whose version cannot be determined, and sends the others.
type asOfStep struct {
	*changeStep
	keep   int64          // the length of the table's history
	oldest int64          // the earliest time whose versions are still kept
	mark   plan.Watermark // rows before it are late for the windows downstream
	kept   []int32
}

func (s *asOfStep) begin(tc *plan.TaskContext) {
	l, keep := s.out.to, s.keep
	s.oldest, s.mark = math.MaxInt64, plan.NoWatermark
	for _, i := range l.TimeSources {
		s.oldest = min(s.oldest, max(tc.Watermarks[i], math.MinInt64+keep)-keep)
	}
	if l.Next.Timed {
		s.mark = tc.Watermark(l.AllTimeSources)
	}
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
		case s.mark.Passed(at):
			s.t.reject(s.f.records[i], plan.RejectLate, s.label, s.mark.PassedCause(at))
		case at < s.oldest:
			s.t.reject(s.f.records[i], plan.RejectLate, s.label,
				fmt.Sprintf("as_of is %s, and the table's history starts at %s", plan.TimeText(at), plan.TimeText(s.oldest)))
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
	clear(s.row)
	at, b, err := value.DecodeBinary(b)
	if err == nil {
		err = s.readFields(0, b)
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
		err = s.decode(key, version)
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

package vecop

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/op/stored"
	"github.com/tridentd/tridentd/internal/op/track"
	"github.com/tridentd/tridentd/internal/op/updating"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// track builds the exchange of a rel.Track.
func (c compiler) track(e *plan.Exchange, x *stages.Operator, t *rel.Track, rows state.Schema) {
	track.Install(e, rows, stored.Track(x, t))
	e.Next = func() plan.StageTask { return c.newTrackStage(x, t) }
}

// trackStep evaluates the arguments of a rel.Track, and sends the rows. If an argument fails, the failure is sent in
// its place, because the query may never evaluate the condition for that row.
type trackStep struct {
	*changeStep
	settings track.Settings
	side     int
	args     []trackedArgument

	cell, cells []byte
}

type trackedArgument struct {
	program  *scalar.Program
	values   vec.Column
	failures []scalar.RowError // in the order of the rows
	next     int               // in failures
}

func newTrackStep(sender *changeStep, d *stages.Step, to *rel.Track) *trackStep {
	s := &trackStep{changeStep: sender, settings: stored.Track(d.To, to), side: d.Input.Side}
	for _, e := range slices.Concat(d.Input.Args...) {
		// A retraction must have the message that its insert had, also after the query has been reformatted.
		s.args = append(s.args, trackedArgument{program: s.f.compile(e.Unspelled())})
	}
	return s
}

func (s *trackStep) run(sel []int32) []int32 {
	for i := range s.args {
		sel = s.evaluate(&s.args[i], sel)
	}
	l := &s.out.rows
	for _, row := range sel {
		s.cells = s.cells[:0]
		for i := range s.args {
			s.cell = s.args[i].appendCell(s.cell[:0], row, s.settings.KeepsCodes)
			s.cells = enc.AppendBytes(s.cells, s.cell)
		}
		s.out.start(s.updating, s.f.records[row])
		start := len(l.data)
		l.data = vec.AppendRow(track.AppendRow(l.data, s.side, s.cells), s.columns, int(row))
		l.keys = s.settings.AppendKey(l.keys, l.data[start:])
		l.add(s.f.offsets[row], s.path)
	}
	return nil
}

// evaluate computes an argument. It rejects only the rows whose failure does not follow from their values alone, such
// as that of a Go function, and returns the others.
func (s *trackStep) evaluate(a *trackedArgument, sel []int32) []int32 {
	ctx := s.t.evaluating(s.f, s.label)
	a.program.Eval(ctx, &s.f.rows, sel, &a.values)
	a.failures, a.next = a.failures[:0], 0
	ctx.Errs = slices.DeleteFunc(ctx.Errs, func(e scalar.RowError) bool {
		if e.Err == nil {
			a.failures = append(a.failures, e)
		}
		return e.Err == nil
	})
	return s.t.withoutFailed(s.f, sel)
}

// appendCell appends the value or the failure of a row. Rows must ascend.
func (a *trackedArgument) appendCell(dst []byte, row int32, keepsCodes bool) []byte {
	for a.next < len(a.failures) && a.failures[a.next].Row < row {
		a.next++
	}
	if a.next < len(a.failures) && a.failures[a.next].Row == row {
		return track.AppendFailure(dst, sqlfunc.EncodeFailure(a.failures[a.next], keepsCodes))
	}
	return vec.AppendKey(dst, &a.values, int(row))
}

// trackStage decodes what the operators of package track emit.
type trackStage struct {
	*shuffleStage
	key       []byte
	keyFields []int // the indices in row of the fields that identify it, if it carries them
}

func (c compiler) newTrackStage(x *stages.Operator, t *rel.Track) *trackStage {
	s := &trackStage{shuffleStage: c.newShuffleStage(x)}
	for _, id := range x.Next.Key {
		s.keyFields = append(s.keyFields, slices.IndexFunc(t.Fields, func(f rel.CarriedField) bool { return f.ID == id }))
	}
	return s
}

// Row implements plan.StageTask.
func (s *trackStage) Row(key, b []byte) error {
	r, err := track.ReadResult(b)
	if err != nil {
		return s.malformed(key, err)
	}
	if len(s.exchange.Followers) > 0 {
		s.key = r.AppendIdentity(append(s.key[:0], key...))
		if r.Event == track.Final {
			return s.settled(s.key)
		}
		if s.rowIdentity, err = s.changed(s.key); err != nil {
			return err
		}
	}
	if r.Event != track.Current {
		return nil
	}
	if err := s.decode(&r); err != nil {
		return s.malformed(key, err)
	}
	s.key = s.key[:0] // for messages, to which the operator's own key would mean nothing
	for _, i := range s.keyFields {
		s.key = value.AppendKey(s.key, s.row[i])
	}
	return s.emit(s.key, 0)
}

// settled is like stage.final, but notifies only the retractors that keep a row in order to retract it. The retractor
// of a sink must keep the row, because a migration needs it.
func (s *trackStage) settled(key []byte) error {
	var buf [16]byte
	delta := updating.AppendFinal(buf[:0], s.t.tc.Batch.Time.UnixNano())
	_, err := s.notifyIf(key, delta, func(r *stages.Retractor) bool { return !r.OfEvents })
	return err
}

func (s *trackStage) decode(r *track.Result) error {
	fields, err := r.Fields()
	if err != nil {
		return err
	}
	if err := s.readFields(0, fields); err != nil {
		return err
	}
	outcomes := s.keep(r.Outcomes)
	for i := len(s.carried[0]); i < len(s.row) && err == nil; i++ {
		s.row[i], outcomes, err = value.ViewBinary(outcomes)
	}
	return err
}

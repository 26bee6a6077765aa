package sqlsink

import (
	"context"
	"errors"
	"slices"

	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/internal/client/sqldb"
	"github.com/tridentd/tridentd/sink"
)

// Address implements sinkport.Rehearser.
func (s abilities) Address() string { return s.address() }

// Rehearse implements sinkport.Rehearser.
func (abilities) Rehearse(ctx context.Context, members []sinkport.Member) (failed int, _ error) {
	j := newJoint(members)
	// Skip the tables that do not exist yet. The sink will create them to fit its rows.
	j.members = slices.DeleteFunc(j.members, func(m *member) bool {
		exists, err := m.exists(ctx)
		return err == nil && !exists
	})
	if len(j.members) == 0 {
		return 0, nil
	}
	j.enter = (*Sink).enterUnclaimed
	refused, err := j.writeKnownRows(ctx)
	err = j.current.failure("trying the rows", errors.Join(err, j.rollback()))
	if len(refused) > 0 {
		err = configError("change the table so that it accepts the row", "table %s refuses a row: %s",
			j.current.cfg.Table, refused[0].Cause)
	}
	return j.current.index, err
}

// writeKnownRows is like write, but ignores a refusal that may be caused only by the missing rows of a pending member.
// It then treats the refused member as pending too, and starts over without its rows.
func (j *joint) writeKnownRows(ctx context.Context) ([]sink.Refusal, error) {
	for {
		refused, err := j.write(ctx, 1)
		m := j.current
		if len(refused) == 0 || !j.has(func(o *member) bool { return o.pending && m.dependsOn(o) }) {
			return refused, err
		}
		m.pending, m.output = true, new(sink.Output)
		j.order = deletesLast
		j.reuser = nil
		j.violation = nil
		if err := j.rollback(); err != nil {
			return nil, err
		}
	}
}

// dependsOn reports whether the rows of another member can decide whether the table accepts those of m.
func (m *member) dependsOn(other *member) bool {
	competes := m.hasTableOf(other) && (m.removes || m.shape.competing || m.shape.interdependent)
	return competes || m.shape.triggered || m.refersTo(other.Sink) || m.removes && other.refersTo(m.Sink)
}

// enterUnclaimed stands in for a claim and for enter, within a transaction that is rolled back.
func (s *Sink) enterUnclaimed(ctx context.Context, tx *transaction) error {
	ctx, cancel := s.limit(ctx)
	defer cancel()
	if _, err := s.needsReservation(ctx, tx); err != nil {
		return err
	}
	if _, err := s.setUpIn(ctx, tx); s.refuses(err) {
		return s.keyError(err)
	} else if err != nil {
		return err
	}
	progress := s.cfg.progressName()
	exists, err := s.db.TableExists(ctx, tx, progress)
	if err == nil && !exists {
		err = tx.exec(ctx, s.progressDefinition().statement(progress, sqldb.QuoteColumn))
	}
	if err != nil {
		return err
	}
	s.rehearses = true
	s.shape, err = s.loadShape(ctx, tx)
	s.keys = s.newKeyLog()
	return err
}

package sqlsink

import (
	"context"
	"iter"

	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/sink"
)

var _ sinkport.Replacer = abilities{}

// Replace implements sinkport.Replacer.
func (s abilities) Replace(ctx context.Context, r sink.Refill) error {
	rows := r.Rows
	r.Rows = s.withKeys(rows)
	return s.refillAfter(ctx, r, func(tx *transaction) error {
		return s.followLabels(ctx, tx, outputOf(rows))
	})
}

// withKeys gives each row the key that a refill needs, in the form in which it is written to the table.
func (s *Sink) withKeys(rows iter.Seq2[*sink.Record, error]) iter.Seq2[*sink.Record, error] {
	return func(yield func(*sink.Record, error) bool) {
		for row, err := range rows {
			if err != nil {
				yield(nil, err)
				return
			}
			keyed := *row
			if _, err := s.object(row); err == nil { // otherwise the refill refuses the row
				keyed.Key = s.foundKey()
			}
			if !yield(&keyed, nil) {
				return
			}
		}
	}
}

func outputOf(rows iter.Seq2[*sink.Record, error]) *sink.Output {
	return &sink.Output{Stream: sink.NewStream(func(yield func(sink.Part) bool) error {
		for row, err := range rows {
			if err != nil || !yield(sink.Part{Records: []sink.Record{*row}}) {
				return err
			}
		}
		return nil
	})}
}

package pipeline

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/rel"
)

// NeedsStamps returns the field Stamped of a rel.Latest or a rel.Dedup that has all its inputs. Change events have their
// positions in the database's log instead.
func (b *Binder) NeedsStamps(op rel.Operator) (readsTopics bool) {
	for _, scan := range scansBefore(op) {
		if scan == nil {
			return false
		}
		source := b.Decl.Source(scan.Source)
		if source == nil || source.Decode.Changes != nil || source.Replicated() {
			return false
		}
		readsTopics = readsTopics || source.ReadsTopics()
	}
	return readsTopics
}

// scansBefore returns the scans from whose records an operator's input rows have their timestamps. It has a nil for rows
// without any.
func scansBefore(op rel.Operator) (all []*rel.Scan) {
	add := func(scans ...*rel.Scan) {
		for _, scan := range scans {
			if !slices.Contains(all, scan) {
				all = append(all, scan)
			}
		}
	}
	for _, in := range op.Base().Inputs {
		n := in.From
		for step, ok := n.(rel.RowStep); ok; step, ok = n.(rel.RowStep) {
			n = step.Own().From
		}
		scan, _ := n.(*rel.Scan)
		if from, isOperator := n.(rel.Operator); isOperator && keepsTimestamps(from) {
			add(scansBefore(from)...)
		} else {
			add(scan)
		}
	}
	return all
}

// keepsTimestamps reports whether an operator passes rows on in the order of their records, and replaces none.
func keepsTimestamps(op rel.Operator) bool {
	switch op := op.(type) {
	case *rel.Dedup:
		return !op.Last
	case *rel.StateLookup:
		return !op.AsOf()
	case *rel.Repartition, *rel.Limit:
		return true
	default:
		return false
	}
}

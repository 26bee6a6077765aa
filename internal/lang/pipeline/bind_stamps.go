package pipeline

import "github.com/tridentd/tridentd/internal/compile/rel"

// needsStamps returns rel.Latest.Stamped for a table that has all its inputs. Only the task of a source knows the
// timestamps of its records. Change events have their positions in the database's log instead.
func (b *Binder) needsStamps(l *rel.Latest) (readsTopics bool) {
	for _, in := range l.Inputs {
		scan := scanBefore(in.From)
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

// scanBefore returns the scan in whose tasks a node runs, or nil if it follows an operator.
func scanBefore(n rel.Node) *rel.Scan {
	for step, ok := n.(rel.RowStep); ok; step, ok = n.(rel.RowStep) {
		n = step.Own().From
	}
	scan, _ := n.(*rel.Scan)
	return scan
}

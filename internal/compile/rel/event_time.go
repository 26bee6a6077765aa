package rel

import "slices"

// The results of an as-of lookup have an event time if its rows wait for their own. After another operator, it keeps
// the time only if a later step needs it.

// IsAsOfSourceTime reports whether an as-of lookup takes records directly from sources, and goes by their event time.
func (d *Deriver) IsAsOfSourceTime(l *StateLookup) bool {
	return !slices.ContainsFunc(l.Inputs, func(in *Input) bool {
		return len(in.Order) > 0 && in.Order[0] != d.Of(in.From).TimeColumn
	})
}

// KeepTime sets KeepsTime in the lookups that would otherwise drop the event time of a node's rows.
func (d *Deriver) KeepTime(n Node) { d.keepTime(n, map[Node]bool{}) }

func (d *Deriver) keepTime(n Node, seen map[Node]bool) {
	op, ok := startOf(n).(Shuffler)
	l, isLookup := op.(*StateLookup)
	if !ok || seen[op] || d.Of(n).Timed || !isLookup && !Forwards(op) {
		return
	}
	seen[op] = true
	for _, in := range op.Base().Inputs {
		d.keepTime(in.From, seen)
	}
	isOtherTime := func(in *Input) bool { return len(in.Order) == 0 || !d.holdsTime(in.From, in.Order[0]) }
	if isLookup && l.AsOf() && !d.Retracted(l) && !slices.ContainsFunc(l.Inputs, isOtherTime) {
		l.KeepsTime = true
		clear(d.known)
	}
}

// holdsTime reports whether a column has the event time of a node's rows.
func (d *Deriver) holdsTime(n Node, column ColumnID) bool {
	op, ok := startOf(n).(Shuffler)
	if !ok {
		return column != 0 && column == d.Of(n).TimeColumn
	}
	_, isLookup := op.(*StateLookup)
	_, isOver := op.(*Over)
	keepsTimes := d.Of(op).Timed && (Forwards(op) || isLookup || isOver)
	s := op.Shuffled()
	i := slices.IndexFunc(s.Fields, func(f CarriedField) bool { return f.ID == column })
	isOtherColumn := func(in *Input) bool { return !d.holdsTime(in.From, in.Fields[i]) }
	return keepsTimes && i >= 0 && !slices.ContainsFunc(s.Inputs, isOtherColumn)
}

// IsRecordTime reports whether a column is null or has the event time of a source's record. After a join, that need not
// be the event time of the node's rows.
func (d *Deriver) IsRecordTime(n Node, column ColumnID) bool {
	j, ok := startOf(n).(*Join)
	if !ok {
		return d.holdsTime(n, column)
	}
	i := slices.IndexFunc(j.Fields, func(f CarriedField) bool { return f.ID == column })
	isOtherColumn := func(in *Input) bool { return in.Side == j.Fields[i].Side && !d.IsRecordTime(in.From, in.Fields[i]) }
	return j.Interval() && i >= 0 && !slices.ContainsFunc(j.Inputs, isOtherColumn)
}

// startOf returns the scan or the operator from which steps lead to a node.
func startOf(n Node) Node {
	for step, ok := n.(RowStep); ok; step, ok = n.(RowStep) {
		n = step.Own().From
	}
	return n
}

// RejecterBefore returns an operator on the way to a node that cannot pass late rows on, because it would have to take back a
// result. It returns nil if there is none.
func RejecterBefore(n Node) Operator {
	op, ok := startOf(n).(Operator)
	if !ok {
		return nil
	}
	isFinal, passesTime := false, Forwards(op)
	switch op := op.(type) {
	case *Aggregate:
		isFinal = op.Windows.ByEventTime()
	case *Over:
		isFinal = op.ByEventTime()
	case *Join:
		passesTime = op.IsInnerInterval()
		isFinal = op.Interval() && !passesTime
	case *StateLookup:
		passesTime = true
	default:
	}
	if isFinal {
		return op
	}
	if !passesTime {
		return nil
	}
	for _, in := range op.Base().Inputs {
		if final := RejecterBefore(in.From); final != nil {
			return final
		}
	}
	return nil
}

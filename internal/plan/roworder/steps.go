// Package roworder keeps the rows of an append-only stream in order, whichever path they take.
//
// An exchange takes its deltas in task order. On a single path that is the order of the source records. It is not where
// two paths of one partition meet, or after a shuffle by another key. [Analyze] finds the steps at which that can change
// a result. The rows for those steps get order keys (keys.go), by which the exchange sorts them. All other rows have none.
package roworder

import "slices"

// Step is a source, an operator or a sink.
type Step struct {
	// Inputs are the steps whose tasks send it rows.
	Inputs []*Step
	Needs  Need
	Emits  Emission

	// Analyze sets the remaining fields.

	// Sorts says that its input must be sorted by order keys.
	Sorts bool
	// Carries says that its input rows must contain their order keys, from which it derives those of its results. If
	// Emits is Sequenced, Delayed or Framed, they contain only the result of AppendOrigin.
	Carries bool
	// Causes lists why the order of its input can still depend on batch boundaries.
	Causes []string
	// OrderMatters says that the step's rows reach one that needs KeyOrder, in the order in which this step emits them.
	OrderMatters bool

	in, out flow
	// ranked says that an updater in time order breaks ties by the origins of the step's results.
	ranked bool
}

// Need says which order of its input a step depends on.
type Need uint8

const (
	// AnyOrder is for commutative aggregates, and for steps with updating input.
	AnyOrder Need = iota
	// KeyOrder is the order of the rows of each key.
	KeyOrder
	// PartitionOrder is for a sink without keys, and for a persist. It keeps the order of each partition, except after
	// a shuffle.
	PartitionOrder
)

// Emission says in which order a step emits its rows.
type Emission uint8

const (
	// Own rows are defined to be in task order. They are the records of a source, or results that belong to a whole batch.
	Own Emission = iota
	// Forwarded rows keep the order keys and the task order of the input, as in a lookup.
	Forwarded
	// Shuffled rows keep the order keys of the input, but are divided among other tasks. The results of an updater's
	// timers have no input row, and are ordered like Released rows.
	Shuffled
	// Released rows have waited for the watermark. They are ordered by event time and key, but are emitted by shard.
	Released
	// Framed rows are Released rows that each stand for one input row. They are the results of an OVER window. If they
	// reach an updater in time order, their keys also have the origins of those input rows: see AppendInputOrigin.
	Framed
	// Closed rows are Released rows that are in task order already, as those of tumbling and sliding windows are.
	Closed
	// Sequenced rows are like Released rows, but are ordered by event time and origin. They are the results of an updater
	// in time order, which also needs the origins for its own ties.
	Sequenced
	// Delayed rows are ordered like Sequenced rows. They have waited for a table's watermark, and not for their own.
	Delayed
	// Triggered rows are emitted in task order when their last input arrives, as in joins and count windows.
	Triggered
)

// Moved returns the emission of a step that only moves rows, to several tasks or to a single one.
func Moved(toSeveral bool) Emission {
	if toSeveral {
		return Shuffled
	}
	return Forwarded
}

// ByTime reports whether the rows have waited, and are ordered by event time.
func (e Emission) ByTime() bool { return e == Released || e == Framed || e == Closed || e.Stores() }

// Stores reports whether a step keeps the origins of its input rows beyond their batch, and orders its results by them.
func (e Emission) Stores() bool { return e == Sequenced || e == Delayed }

func (e Emission) inherits() bool { return e == Forwarded || e == Shuffled }

// The values of Step.Causes, as the command validate prints them.
const (
	CauseMerged    = "rows that have waited for a watermark are merged with other rows, in an order that depends on the batches"
	CauseDelayed   = "the order of the rows of an as-of lookup depends on the batches, unless they reach it in order of time"
	CauseTriggered = "the results of a join or of count windows arrive in an order that can depend on the batches"
)

// CausePartitions applies to every sink that appends records with keys.
const CausePartitions = "the order of a key's records depends on the order in which rows of different partitions arrive"

// flow describes the rows that enter or leave a step.
type flow struct {
	roots    []*Step // the steps that have given the rows their order
	branched bool    // the rows of one root have come through different stages
	shuffled bool    // the rows of one root are divided among tasks without regard to their order
	permuted bool    // the partitions or roots follow each other in another order than their order keys do
}

// FollowsShuffle reports whether some of the step's input has been shuffled.
func (s *Step) FollowsShuffle() bool { return s.in.shuffled }

// TakesKeys reports whether the rows that are sent to a step need order keys. It is false for nil.
func (s *Step) TakesKeys() bool { return s != nil && (s.Sorts || s.Carries) }

// NeedsOrderOf reports whether the step's results depend on the order in which another step emits its rows. Call it after
// Analyze.
func (s *Step) NeedsOrderOf(root *Step) bool {
	return s.Needs == KeyOrder && slices.Contains(s.in.roots, root)
}

// Analyze decides which steps sort their input, and which carry order keys. Each step must come after its inputs.
func Analyze(steps []*Step) {
	for _, s := range steps {
		s.in = merge(s.Inputs)
		s.out = s.output()
		s.Sorts = s.isDisordered()
		s.Carries = s.Emits == Sequenced
		s.Causes = s.causes()
		s.ranked = false
	}
	for _, s := range slices.Backward(steps) {
		needsOrder := s.Needs == KeyOrder || s.OrderMatters && s.Emits.inherits()
		for _, from := range s.Inputs {
			from.OrderMatters = from.OrderMatters || needsOrder
		}
		if !s.TakesKeys() {
			continue
		}
		ranksInput := s.Emits == Sequenced || s.ranked && s.Carries
		for _, from := range s.Inputs {
			from.ranked = from.ranked || ranksInput
			derivesKeys := from.Emits.inherits() || from.Emits.Stores()
			from.Carries = derivesKeys || from.Emits == Framed && from.ranked
		}
	}
}

func merge(inputs []*Step) (all flow) {
	for i, from := range inputs {
		if slices.Contains(inputs[:i], from) { // a task keeps its own branches in order
			continue
		}
		all.branched = all.branched || from.out.branched
		all.shuffled = all.shuffled || from.out.shuffled
		meetsOthers := slices.ContainsFunc(inputs, func(other *Step) bool { return other != from })
		all.permuted = all.permuted || from.out.permuted || meetsOthers && from.Emits.inherits()
		for _, root := range from.out.roots {
			if slices.Contains(all.roots, root) {
				all.branched = true
			} else {
				all.roots = append(all.roots, root)
			}
		}
	}
	return all
}

func (s *Step) output() flow {
	if !s.Emits.inherits() {
		return flow{roots: []*Step{s}, shuffled: s.Emits.ByTime() && s.Emits != Closed, permuted: s.Emits == Closed}
	}
	out := s.in
	out.shuffled = out.shuffled || s.Emits == Shuffled
	// A deduplication restores the order of each partition, but emits the partitions by number and not by source.
	out.permuted = out.permuted || s.Needs == KeyOrder
	return out
}

// isDisordered reports whether task order can differ from the order that the step needs.
func (s *Step) isDisordered() bool {
	// Later steps sort the results of an updater by the keys of its input. Unless it has taken its input in that order,
	// they would get a key's newer result before an older one. Adding such a step must not change the updater's results,
	// so this does not depend on Carries.
	if s.in.shuffled || s.in.permuted && s.Emits == Shuffled {
		return s.Needs == KeyOrder
	}
	return s.in.branched && s.Needs != AnyOrder
}

func (s *Step) causes() (all []string) {
	if s.Needs != KeyOrder {
		return nil
	}
	add := func(applies bool, cause string) {
		if applies && !slices.Contains(all, cause) {
			all = append(all, cause)
		}
	}
	for _, root := range s.in.roots {
		add(root.Emits.ByTime() && len(s.in.roots) > 1, CauseMerged)
		add(root.Emits == Delayed, CauseDelayed)
		add(root.Emits == Triggered, CauseTriggered)
	}
	return all
}

package engine

import "github.com/tridentd/tridentd/internal/plan"

// stepName is an operator's name in errors, rejected rows and the plan.
type stepName struct {
	step string
	// Stream.Name needs the remaining fields to rename the step.
	kind, suffix string
	line         int            // the step's line in the plan, from 1; 0 if it cannot be renamed
	stage        *plan.Exchange // the exchange that shares the step's name, or nil
	renamed      func()         // if not nil, it is called after the step has been renamed
	// nullKeys is the rule that NullsEqual changes. It is nil if the step has none.
	nullKeys *plan.NullKeys
}

// named gives the operator a numbered label and adds it to the plan. Stream.Name may replace the label, so an operator
// must not read n.step until its chain is built.
func (n *stepName) named(p *Pipeline, kind, suffix string) {
	n.step = p.step(kind)
	n.kind = kind
	n.suffix = suffix
	p.describe("  %s%s", n.step, suffix)
	n.line = len(p.lines)
}

// Name names the operator that produced s. Errors, rejected rows and the plan then use the name instead of a label such
// as "map 3", which changes when an operator is added before it. The name also seeds [Batch.Rand]. Sources, states and
// batch aggregates already have names.
func (s Stream[T]) Name(name string) Stream[T] {
	nameStep(s.flow, &s.n.stepName, name, s)
	return s
}

// nameStep implements Stream.Name for the given stream.
func nameStep(s *flow, n *stepName, name string, stream any) {
	p := s.p
	p.checkName("operator", name)
	switch {
	case n.line == 0:
		p.errorf("Name(%q): it must directly follow an operator that has no name yet", name)
		return
	case p.names[name]:
		p.errorf("two operators are named %q", name)
	case n.stage != nil && p.hasStage(name):
		p.errorf("Name(%q): a batch aggregate, or a state that feeds a stream, has the same name", name)
	}
	p.names[name] = true
	if t := s.trail; t.step == &n.step { // the lineage of states still uses the kind
		kind := n.kind
		t.step = &kind
	}
	n.step = name
	p.defineFlow(s.trail, "operator "+name, describePaths(s.trail, stream))
	if n.stage != nil {
		n.stage.Name = name
	}
	line := "  " + n.kind + " " + name + n.suffix
	p.lines[n.line-1], p.text[n.line-1] = line, line
	n.line = 0
	if n.renamed != nil {
		n.renamed()
	}
}

// Parallelism limits how many tasks of the stage that s is in run at once. The tasks are the partitions of its sources,
// or those after a repartitioning, join or aggregate. Use it to save memory, or to protect a server that a function
// calls. No result depends on it, and by default all cores are used. Of several limits the lowest applies. After
// PartitionPersistEmit, tasks always run one at a time. It cannot limit the concurrent calls of a [Query], each of
// which has one task.
func (s Stream[T]) Parallelism(n int) Stream[T] {
	limitParallelism(s.flow, n)
	return s
}

func limitParallelism(s *flow, n int) {
	switch {
	case n < 1:
		s.p.errorf("Parallelism(%d): it must be at least 1", n)
	case s.p.outer != nil && len(s.at) == 0:
		s.p.errorf("Parallelism: it cannot limit the concurrent calls of a query")
	}
	for _, bound := range s.at {
		if *bound == 0 || n < *bound {
			*bound = n
		}
	}
}

// Apply returns assembly(s), to chain a reusable piece of a pipeline. It is Trident's applyAssembly.
func (s Stream[T]) Apply(assembly func(Stream[T]) Stream[T]) Stream[T] { return assembly(s) }

// Apply is like [Stream.Apply] for a piece that changes the type.
func Apply[T, U any](s Stream[T], assembly func(Stream[T]) Stream[U]) Stream[U] { return assembly(s) }

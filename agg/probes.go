package agg

import (
	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/probe"
	"github.com/tridentd/tridentd/internal/base/value"
)

// This file implements aggport.Probed, which lets a determinism check observe the user's functions in an aggregation.

func (c *combiner[T, A]) Probes() (any, []*probe.Function) {
	c = new(*c)
	return c, []*probe.Function{probe.Func1(&c.lift), probe.Func2(&c.combine)}
}

func (f *folder[T, A]) Probes() (any, []*probe.Function) {
	f = new(*f)
	step := probe.Void3(&f.step)
	step.Declared = f.declared
	return f, []*probe.Function{step}
}

func (f *fields[T, A]) Probes() (any, []*probe.Function) {
	f = new(*f)
	add := probe.Void2(&f.add)
	add.Declared = f.declared
	add.Viewer = func(argument any) func() probe.View {
		accumulators, ok := argument.(*A)
		if !ok {
			return nil
		}
		cells := func() (all []byte) {
			for _, part := range f.parts {
				all = part.In(accumulators).append(all)
			}
			return all
		}
		return func() probe.View {
			return probe.View{Hidden: cells(), Output: func() any { return resultsByName(f.names, cells()) }}
		}
	}
	return f, []*probe.Function{add}
}

// resultsByName returns the results of cells as text, or the error that prevents that.
func resultsByName(names []string, cells []byte) any {
	results, err := aggcell.Results(nil, cells)
	if err != nil {
		return err
	}
	all := map[string]string{}
	for i, result := range results {
		all[names[i]] = string(value.AppendText(nil, result))
	}
	return all
}

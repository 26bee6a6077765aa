package agg

import (
	"github.com/tridentd/tridentd/internal/base/aggport"
	"github.com/tridentd/tridentd/internal/base/probe"
	"github.com/tridentd/tridentd/internal/base/value"
)

// This file lets a determinism check observe the user's functions in an aggregation.

func init() {
	aggport.Functions = func(aggregation any) []*probe.Function {
		if a, ok := aggregation.(interface{ functions() []*probe.Function }); ok {
			return a.functions()
		}
		return nil
	}
}

func (c *combiner[T, A]) functions() []*probe.Function {
	return []*probe.Function{probe.Func1(&c.lift), probe.Func2(&c.combine)}
}

func (f *folder[T, A]) functions() []*probe.Function {
	step := probe.Void3(&f.step)
	step.Declared = f.declared
	return []*probe.Function{step}
}

func (f *fields[T, A]) functions() []*probe.Function {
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
	return []*probe.Function{add}
}

// resultsByName returns the results of cells as text, or the error that prevents that.
func resultsByName(names []string, cells []byte) any {
	results, err := Results(nil, cells)
	if err != nil {
		return err
	}
	all := map[string]string{}
	for i, result := range results {
		all[names[i]] = string(value.AppendText(nil, result))
	}
	return all
}

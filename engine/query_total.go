package engine

import (
	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/aggport"
	"github.com/tridentd/tridentd/internal/plan"
)

// emitEmptyTotal gives out the aggregate of no values in each call of a query in which the pipeline's last exchange, that
// of a, gets none.
func emitEmptyTotal[R, T any](out Stream[R], a agg.Aggregation[T]) {
	p := out.p
	if len(p.errs) > 0 {
		return
	}
	boxed := boxAggregation(a)
	decode, err := decoderOf[R](a.Columns(), cellWriters(cellTypes(boxed)))
	if err != nil {
		panic(err) // the same call succeeded in BatchAggregate
	}
	p.exchanges[len(p.exchanges)-1].WithoutRows = func() (plan.Task, error) {
		cells, err := emptyCells(boxed)
		if cells == nil || err != nil {
			return nil, err
		}
		task := &argumentsTask[R]{chains: chains{n: out.n}}
		if canHold := decode(cells, &task.args) == nil; !canHold { // a result is null, as the minimum of nothing is
			return nil, nil
		}
		return task, nil
	}
}

// emptyCells returns the cells of the aggregate of no values, or nil if there is none.
func emptyCells(a boxedAggregation) ([]byte, error) {
	if own, ok := a.of.(aggport.Initial); ok {
		return own.InitialCells()
	}
	if aggcell.HasCombine(a.of.Columns()) {
		return nil, nil
	}
	return aggcell.ZeroSums(a.zero())
}

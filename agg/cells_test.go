package agg_test

import (
	"testing"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/decimal"
)

func TestAppendedCellsMergeAndDecode(t *testing.T) {
	row := func(n int64) []byte {
		cells := agg.AppendCount(nil, n)
		cells = agg.AppendSumInt(cells, 0, uint64(10*n), n)
		cells = agg.AppendAvgInt(cells, 0, uint64(10*n), n)
		cells = agg.AppendSumDecimal(cells, decimal.FromInt(7), n)
		cells = agg.AppendAvgDecimal(cells, decimal.FromInt(6), n)
		cells = agg.AppendSumFloat(cells, 0.5, n)
		return agg.AppendAvgFloat(cells, 3, n)
	}
	merged, err := agg.MergeAll(agg.Merge, [][]byte{row(1), row(2)})
	if err != nil {
		t.Fatal(err)
	}
	wantResults(t, merged, "3", "30", "10", `"14"`, `"4"`, "1", "2")
	if agg.Exact(merged) {
		t.Error("a row with a sum of floats is exact")
	}
}

package command

import (
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/state"
)

// operatorColumns hold text. Those of type int are aligned to the right.
var operatorColumns = []state.Column{
	{Name: "kind", Type: "string"},
	{Name: "name", Type: "string"},
	{Name: "rows in", Type: "int"},
	{Name: "retractions", Type: "int"},
	{Name: "rows out", Type: "int"},
	{Name: "filtered", Type: "int"},
	{Name: "rejected", Type: "int"},
	{Name: "reads", Type: "int"},
	{Name: "writes", Type: "int"},
	{Name: "on disk", Type: "int"},
	{Name: "time", Type: "int"},
	{Name: "of total", Type: "int"},
}

const operatorLegend = `Counted since this process began to run batches. Each line includes the stateless steps that follow.
  retractions  rows received earlier that were then updated or deleted upstream
  rows out     results, before the filters; an aggregate or a table emits one for each key that a batch changes
  reads        keys looked up and scans begun, whether a cache or the disk has answered
  writes       keys written to or deleted from the operator's states
  on disk      an estimate for those states, without the writes that are still in memory
`

const purposeLegend = `Counted since this process began to run batches. --internals shows the operators by name.
  retractions    rows received earlier that were then updated or deleted
  rows out       results, before the conditions that follow; one for each key that a batch changes
  reads, writes  keys looked up, and keys written or deleted
  on disk        an estimate, without the writes that are still in memory
`

// groupedByPurpose puts the lines of each table and view together, where the first of them is.
func groupedByPurpose(all []server.OperatorStats) []server.OperatorStats {
	first := func(op server.OperatorStats) int {
		return slices.IndexFunc(all, func(o server.OperatorStats) bool { return o.Serves == op.Serves })
	}
	return slices.SortedStableFunc(slices.Values(all), func(a, b server.OperatorStats) int { return first(a) - first(b) })
}

// printOperators prints what each source and operator has done, and what the columns count. "-" is a figure that does
// not apply or is not known. Unless internals is set, the lines of a pipeline in SQL name its tables and views.
func printOperators(w io.Writer, all []server.OperatorStats, internals bool) error {
	columns, legend := operatorColumns, operatorLegend
	byPurpose := !internals && len(all) > 0 && all[0].Serves != ""
	if byPurpose {
		columns, legend = slices.Clone(columns), purposeLegend
		columns[0].Name, columns[1].Name = "for", "step"
		all = groupedByPurpose(all)
	}
	var total float64
	for i := range all {
		total += all[i].Seconds
	}
	optional := func(n *int64, format func(int64) string) string {
		if n == nil {
			return "-"
		}
		return format(*n)
	}
	var table [][]value.Value
	for i := range all {
		op := &all[i]
		retractions := "-"
		reads := "-"
		writes := "-"
		fraction := "-"
		if op.Kind != "source" {
			retractions, reads = phrase.Int(op.Retractions), phrase.Int(op.Reads)
		}
		if len(op.States) > 0 {
			writes = phrase.Int(op.Writes)
		}
		if total > 0 {
			fraction = fmt.Sprintf("%.0f%%", 100*op.Seconds/total)
		}
		took := time.Duration(op.Seconds * float64(time.Second)).Round(time.Millisecond)
		kind, name := op.Kind, op.Name
		if byPurpose {
			kind, name = op.Serves, op.Role
		}
		var row []value.Value
		for _, cell := range []string{
			kind, name, phrase.Int(op.RowsIn), retractions, optional(op.RowsOut, phrase.Int),
			phrase.Int(op.Filtered), phrase.Int(op.Rejected), reads, writes, optional(op.DiskBytes, doctor.Bytes),
			took.String(), fraction,
		} {
			row = append(row, value.StringOf(cell))
		}
		table = append(table, row)
	}
	if err := printRows(NewPrinter(FormatTable, w), columns, table); err != nil {
		return err
	}
	_, err := io.WriteString(w, legend)
	return err
}

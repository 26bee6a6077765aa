package command

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/state"
)

// costColumns hold text. Those of type int are aligned to the right.
var costColumns = []state.Column{
	{Name: "cost of", Type: "string"},
	{Name: "processor time", Type: "int"},
	{Name: "shared time", Type: "int"},
	{Name: "on disk", Type: "int"},
	{Name: "shared disk", Type: "int"},
	{Name: "shared with", Type: "string"},
}

const costLegend = "A step that several views share counts for each in equal parts. The shared figures are part of the totals.\n"

// printCosts prints what each table, view and sink costs. A pipeline in YAML or Go has none of them.
func printCosts(w io.Writer, costs []query.Cost) error {
	if len(costs) == 0 {
		return nil
	}
	var table [][]value.Value
	for _, c := range costs {
		sharedTime, sharedBytes := "-", "-"
		if len(c.SharedWith) > 0 {
			sharedTime = c.SharedTime.Round(time.Millisecond).String()
			sharedBytes = doctor.Bytes(c.SharedBytes)
		}
		var row []value.Value
		for _, cell := range []string{
			c.Name, c.Time.Round(time.Millisecond).String(), sharedTime, doctor.Bytes(c.Bytes), sharedBytes,
			strings.Join(c.SharedWith, ", "),
		} {
			row = append(row, value.StringOf(cell))
		}
		table = append(table, row)
	}
	fmt.Fprintln(w)
	if err := printRows(NewPrinter(FormatTable, w), costColumns, table); err != nil {
		return err
	}
	_, err := io.WriteString(w, costLegend)
	return err
}

package command

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/internal/base/safetext"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/state"
)

// printDatabases prints a line for each database whose tables are replicated, and others for suspensions and a load.
func printDatabases(w io.Writer, all []server.DatabaseStatus) {
	w = safetext.NewWriter(w)
	for _, d := range all {
		fmt.Fprintf(w, "%s: %s\n", d.Name, databaseText(d))
		for _, source := range d.Sources {
			if cause, is := d.Suspended[source]; is {
				fmt.Fprintf(w, "  table %s is suspended: %s\n", source, cause)
			}
		}
		for _, edit := range d.Adopted {
			fmt.Fprintf(w, "  adopted from the database; update %s\n", edit)
		}
		for _, text := range d.Warnings {
			fmt.Fprintf(w, "  warning: %s\n", text)
		}
		if d.Loading != "" {
			fmt.Fprintf(w, "  loading: %s\n", d.Loading)
		}
	}
}

func databaseText(d server.DatabaseStatus) string {
	const staleAfter = time.Minute
	switch {
	case d.Slot == "":
		return "no replication slot yet"
	case d.Measured.IsZero():
		return "lag unknown, slot " + d.Slot
	}
	lag := "lag " + doctor.Bytes(d.LagBytes)
	if d.LagSeconds >= 0 {
		lag += " and " + time.Duration(d.LagSeconds*float64(time.Second)).Round(time.Millisecond).String()
	}
	parts := []string{lag, fmt.Sprintf("slot %s retains %s of log", d.Slot, doctor.Bytes(d.RetainedBytes))}
	if age := time.Since(d.Measured); age > staleAfter {
		parts = append(parts, "as measured "+doctor.Duration(age)+" ago")
	}
	return strings.Join(parts, ", ")
}

// databaseColumns stand in CSV and JSON for the lines of printDatabases, if the pipeline has any.
var databaseColumns = []state.Column{
	{Name: "slot", Type: "string"},
	{Name: "lag_bytes", Type: "int"},
	{Name: "lag_seconds", Type: "float"},
	{Name: "retained_bytes", Type: "int"},
	{Name: "loading", Type: "string"},
}

// printPartitions prints rows that begin with the name of a source, and the databases of those sources. times has
// the event time of each row, and may be nil.
func printPartitions(
	w io.Writer, format string, columns []state.Column, rows [][]value.Value, databases []server.DatabaseStatus, times []*server.PartitionTime,
) error {
	if format == FormatTable || len(databases) == 0 {
		printDatabases(w, databases)
		return tablesOf(databases).printRows(NewPrinter(format, w), withEventTimes(columns, rows, times), rows)
	}
	for i, row := range rows {
		rows[i] = append(row, databaseValues(databases, row[0].Str())...)
	}
	return printRows(NewPrinter(format, w), withEventTimes(slices.Concat(columns, databaseColumns), rows, times), rows)
}

// databaseValues returns the cells of databaseColumns for a source.
func databaseValues(all []server.DatabaseStatus, source string) []value.Value {
	i := slices.IndexFunc(all, func(d server.DatabaseStatus) bool { return slices.Contains(d.Sources, source) })
	if i < 0 {
		return nulls(len(databaseColumns))
	}
	d, lag := all[i], value.NullValue()
	if d.LagSeconds >= 0 {
		lag = value.FloatOf(d.LagSeconds)
	}
	return []value.Value{noted(d.Slot), known(d.LagBytes), lag, known(d.RetainedBytes), noted(d.Loading)}
}

package command

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/safetext"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/state"
)

// maxPrintedWaits bounds the lines of printWaits.
const maxPrintedWaits = 20

// eventTimeColumns follow all other columns of the partitions, if any of them has event time.
var eventTimeColumns = []state.Column{
	{Name: "event_time", Type: "timestamp"},
	{Name: "idle", Type: "bool"},
	{Name: "holds_watermark", Type: "bool"},
}

// withEventTimes appends eventTimeColumns to a table. times has an element for each row, or none.
func withEventTimes(columns []state.Column, rows [][]value.Value, times []*server.PartitionTime) []state.Column {
	if !slices.ContainsFunc(times, func(t *server.PartitionTime) bool { return t != nil }) {
		return columns
	}
	for i, t := range times {
		rows[i] = append(rows[i], eventTimeValues(t)...)
	}
	return slices.Concat(columns, eventTimeColumns)
}

func eventTimeValues(t *server.PartitionTime) []value.Value {
	if t == nil {
		return nulls(len(eventTimeColumns))
	}
	latest := value.NullValue()
	if !t.Latest.IsZero() {
		latest = value.TimeOf(t.Latest.UnixNano())
	}
	return []value.Value{latest, value.BoolOf(t.Idle), value.BoolOf(t.HoldsWatermark)}
}

// isStall reports whether one of a status's warnings repeats the stall of a source.
func isStall(st *server.Status, warning string) bool {
	return slices.ContainsFunc(st.EventTimes, func(s server.SourceTime) bool {
		return s.Stall != nil && strings.HasPrefix(warning, s.Stall.Message)
	})
}

// printWaits prints the stalls and notices of the sources, and the results that wait or the error with which reading
// those has failed. A daemon of an earlier release has no answer, which is not worth a line.
func printWaits(w io.Writer, sources []server.SourceTime, all server.Waits, unavailable error) {
	w = safetext.NewWriter(w)
	for _, s := range sources {
		if s.Stall != nil {
			fmt.Fprintf(w, "warning: %s (%s)\n", s.Stall.Message, s.Stall.Remedy)
		}
		if s.Notice != "" {
			fmt.Fprintf(w, "notice: %s\n", s.Notice)
		}
	}
	if unavailable != nil && !errors.Is(unavailable, server.ErrNotFound) {
		fmt.Fprintf(w, "waiting results are not shown: %v\n", unavailable)
	}
	for i, wait := range all.Waits {
		if i == maxPrintedWaits {
			fmt.Fprintf(w, "waiting: and %d more steps, which status --format json lists\n", len(all.Waits)-i)
			break
		}
		fmt.Fprintf(w, "waiting: %s\n", wait.Message)
	}
}

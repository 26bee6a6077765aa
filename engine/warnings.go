package engine

import (
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/plan"
)

// This file looks for signs that a pipeline misreads values that it accepts.

// fieldsOf returns the fields that a decoder reads as null if a record does not have them.
func fieldsOf(dec any) plan.Fields {
	if d, ok := dec.(interface{ OptionalFields() []string }); ok {
		return plan.Fields{JSON: d.OptionalFields(), ByWords: true}
	}
	if d, ok := dec.(interface{ ExpectedFields() []string }); ok {
		return plan.Fields{JSON: d.ExpectedFields(), AnyCase: true}
	}
	if d, ok := dec.(interface {
		ExpectedColumns() []string
		MissingColumns(header, columns []string) map[string]string
	}); ok {
		f := plan.Fields{Columns: d.ExpectedColumns(), Missing: d.MissingColumns}
		if _, ok := dec.(fileRows); ok {
			f.Required = f.Columns
		}
		return f
	}
	if d, ok := dec.(interface{ WatchedFields() plan.Fields }); ok {
		return d.WatchedFields()
	}
	return plan.Fields{}
}

// tags collects warnings about json tags that the pipeline's codecs ignore.
type tags struct {
	warnings []plan.Warning
}

// noteCodec records the json tags that a decoder or a target does not follow.
func (t *tags) noteCodec(subject string, codec any) {
	if c, ok := codec.(interface{ Warnings() []string }); ok {
		for _, text := range c.Warnings() {
			t.warnings = append(t.warnings, plan.Warning{
				Subject: subject, Text: text,
				Remedy: "use StdJSON instead of JSON to follow json tags, or add a trident tag to keep the name",
			})
		}
	}
}

func (t *tags) apply(pl *plan.Plan) {
	for _, w := range t.warnings {
		pl.Lines = append(slices.Clip(pl.Lines), fmt.Sprintf("warning: %s: %s (%s)", w.Subject, w.Text, w.Remedy))
	}
}

// checkEventTime warns if the largest event time of a source's task is implausible.
func checkEventTime(tc *plan.TaskContext) {
	if text, implausible := plan.ImplausibleTime(time.Unix(0, tc.EventTime)); implausible {
		tc.Warn(plan.Warning{
			Subject: "source " + tc.Partition.Source + ", event time", Text: text,
			Remedy: "check the unit with which the numbers are read",
		})
	}
}

// keyTypeCheck returns a function that warns of a key whose dynamic type no key of the table has, or nil if K is not
// an interface. It checks one key only.
func keyTypeCheck[K comparable, V any](name string) func(tc *plan.TaskContext, table map[K]*V, key K) {
	if reflect.TypeFor[K]().Kind() != reflect.Interface {
		return nil
	}
	var checked bool
	return func(tc *plan.TaskContext, table map[K]*V, key K) {
		if checked || any(key) == nil || len(table) == 0 {
			return
		}
		checked = true
		stored := ""
		for k := range table { // order: an existence test and a maximum
			if reflect.TypeOf(k) == reflect.TypeOf(key) {
				return
			}
			stored = max(stored, fmt.Sprintf("%T", k))
		}
		tc.Warn(plan.Warning{
			Subject: "lookup in " + name, Remedy: "return the same type from both key functions",
			Text: fmt.Sprintf("a key of type %T finds no row, because the table's keys have the type %s", key, stored),
		})
	}
}

// fileRows is a decoder that reads each file by its own schema.
type fileRows interface{ OptionalColumns() []string }

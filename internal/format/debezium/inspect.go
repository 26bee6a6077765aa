package debezium

import (
	"context"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/internal/base/names"
	"github.com/tridentd/tridentd/internal/format/jsonscan"
	"github.com/tridentd/tridentd/internal/format/schemaid"
)

// Inspector finds the wanted columns that events lack. Its functions are those of plan.Fields.
type Inspector struct {
	Header  func(*batch.Record) []string
	Missing func(header, columns []string) map[string]string
}

// InspectJSON returns the Inspector of events in JSON. A header is the names of a new row's columns.
func InspectJSON(flattened bool) Inspector {
	header := func(r *batch.Record) (columns []string) {
		doc, _ := schemaid.Trim(r.Value)
		row, err := jsonscan.Value(doc)
		if err != nil {
			return nil
		}
		if memberOf(row, "schema").Kind != jsonscan.Missing && memberOf(row, "payload").Kind == jsonscan.Object {
			row = memberOf(row, "payload")
		}
		if !flattened {
			row = memberOf(row, "after")
		}
		if row.Kind == jsonscan.String { // a document of MongoDB
			doc, _ = jsonscan.Unescape(nil, row.Raw)
			row, err = jsonscan.Value(doc)
		}
		if err != nil || row.Kind != jsonscan.Object {
			return nil
		}
		jsonscan.Members(row.Raw, func(name, _ jsonscan.Field) bool {
			text, _ := jsonscan.Unescape(nil, name.Raw) // a name that is not valid text is not a wanted one
			columns = append(columns, string(text))
			return true
		})
		return columns
	}
	missing := func(header, wanted []string) map[string]string {
		return MissingAmong(header[:len(header)-1], wanted) // without the topic
	}
	return Inspector{header, missing}
}

// memberOf returns a Missing field unless object is an object with that member.
func memberOf(object jsonscan.Field, name string) (found jsonscan.Field) {
	if object.Kind == jsonscan.Object {
		jsonscan.Members(object.Raw, func(n, v jsonscan.Field) bool {
			if string(n.Raw) == name {
				found = v
			}
			return found.Kind == jsonscan.Missing
		})
	}
	return found
}

// MissingAmong returns the wanted columns that a row lacks, each with a similar name that it has, or "".
func MissingAmong(row, wanted []string) map[string]string {
	missing := map[string]string{}
	for _, name := range wanted {
		if !slices.ContainsFunc(row, func(own string) bool { return names.Similar(own, name) }) {
			if near, ok := names.Nearest(name, row); ok {
				missing[name] = near
			} else {
				missing[name] = ""
			}
		}
	}
	return missing
}

// Limits is a doctor.Checker that names the faults of a connector's settings which leave no trace in its events.
type Limits struct{}

// Check implements doctor.Checker.
func (Limits) Check(_ context.Context, env doctor.Env) []doctor.Finding {
	return []doctor.Finding{{
		Subject: "change events of source " + env.Source,
		Text: "some faults cannot be seen in events, so check the connector yourself. Its converter sends a column's default " +
			"in place of null, unless value.converter.replace.null.with.default is false (with Avro: " +
			"ignore.default.for.nullables is true). Unless PostgreSQL has REPLICA IDENTITY FULL, a stream of events gets null " +
			"for an unchanged large value of a type such as numeric[], and a table of records without keys misses the " +
			"changes of a key other than the primary key",
	}}
}

package pgsource

import (
	_ "embed"
	"encoding/json"
	"maps"
	"slices"
	"strings"
)

// Describing a table costs the server much more than finding out that it has not changed. So readCatalog sends the
// stamps of the descriptions that it has, and the server describes only the tables that have another stamp.

//go:embed catalog_stamp.sql
var tableStampQuery string

// stampedTable is a table in the result of catalogQuery.
type stampedTable struct {
	Stamp       string           `json:"stamp"`
	Description *json.RawMessage `json:"description"` // nil if its stamp was sent
}

// tableDescriptions has the tables of the last catalog as the server has sent them, by their stamps.
type tableDescriptions map[string]json.RawMessage

// stamps returns the argument of catalogQuery.
func (d tableDescriptions) stamps() string {
	return "'{" + strings.Join(slices.Sorted(maps.Keys(d)), ",") + "}'"
}

// update returns catalog.Tables, and keeps only the descriptions of these.
func (d tableDescriptions) update(tables []*stampedTable) ([]*relation, error) {
	relations := make([]*relation, len(tables))
	current := map[string]bool{}
	for i, t := range tables {
		if t == nil {
			continue
		}
		if t.Description != nil {
			d[t.Stamp] = *t.Description
		}
		if err := json.Unmarshal(d[t.Stamp], &relations[i]); err != nil {
			return nil, err
		}
		current[t.Stamp] = true
	}
	maps.DeleteFunc(d, func(stamp string, _ json.RawMessage) bool { return !current[stamp] })
	return relations, nil
}

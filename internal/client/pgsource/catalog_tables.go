package pgsource

import (
	_ "embed"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
)

// Describing a table costs the server much more than finding out that it has not changed. So readCatalog sends the
// stamps of the descriptions that it has, and the server describes only the tables that have another stamp.

//go:embed catalog_stamp.sql
var tableStampQuery string

// stampedTable is a table in the result of catalogQuery.
type stampedTable struct {
	Stamp       string    `json:"stamp"`
	Description *relation `json:"description"` // nil if its stamp was sent
}

// tableDescriptions has the tables of the last catalog as the server has sent them, by their stamps.
type tableDescriptions map[string]*relation

// leftDescriptions passes the descriptions of a session to the next one, because each change of the pipeline replaces
// its receiver. Any session may take them: a stamp also identifies the database and the running server.
var leftDescriptions atomic.Pointer[tableDescriptions]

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
			d[t.Stamp] = t.Description
		}
		if d[t.Stamp] == nil {
			return nil, errors.New("the description of a table is missing")
		}
		relations[i] = d[t.Stamp].clone()
		current[t.Stamp] = true
	}
	maps.DeleteFunc(d, func(stamp string, _ *relation) bool { return !current[stamp] })
	return relations, nil
}

// clone copies a description. The caller may replace the copy's columns and parts, but not modify their own lists.
func (r *relation) clone() *relation {
	c := *r
	c.Columns = maps.Clone(r.Columns)
	c.Types = maps.Clone(r.Types)
	c.Generations = maps.Clone(r.Generations)
	c.Parts = slices.Clone(r.Parts)
	return &c
}

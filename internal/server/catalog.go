package server

import "context"

// Cataloger is a Backend that describes what its pipeline declares.
type Cataloger interface {
	// Catalog returns the same pointer for as long as the same version of the pipeline runs. Callers must not modify it.
	Catalog() *Catalog
}

// Catalog describes a pipeline in SQL, and is empty for any other. It has no settings and no options of connectors,
// because those can hold secrets. openapi.yaml documents its fields.
type Catalog struct {
	File      string             `json:"file,omitempty"`
	Relations []Relation         `json:"relations"`
	Operators []RelationOperator `json:"operators"`
}

// Relation is a table, a view or a sink.
type Relation struct {
	Name       string           `json:"name"`
	Kind       string           `json:"kind"`
	Line       int              `json:"line"`
	Connector  string           `json:"connector,omitempty"`
	Query      string           `json:"query,omitempty"`
	Columns    []RelationColumn `json:"columns"`
	Reads      []string         `json:"reads"`
	Stored     bool             `json:"stored"`
	Unreadable string           `json:"unreadable,omitempty"`
	Remedy     string           `json:"remedy,omitempty"`
}

// RelationColumn is a column with its type in SQL.
type RelationColumn struct {
	Name       string `json:"name"`
	Type       string `json:"type"`
	PrimaryKey bool   `json:"primary_key,omitempty"`
}

// RelationOperator is an operator or an index, with the relations that need it.
type RelationOperator struct {
	Name   string   `json:"name"`
	Role   string   `json:"role"`
	States []string `json:"states"`
	Serves []string `json:"serves"`
}

func catalog(_ context.Context, c Cataloger, _ *params) (any, error) { return c.Catalog(), nil }

// Catalog returns the tables, views and sinks of a pipeline in SQL.
func (c *Client) Catalog(ctx context.Context) (declared Catalog, err error) {
	err = c.getJSON(ctx, "/api/v1/catalog", &declared)
	return declared, err
}

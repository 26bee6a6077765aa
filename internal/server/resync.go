package server

import (
	"context"
	"net/http"
	"net/url"

	"github.com/tridentd/tridentd/batch"
)

// Resyncer is a Backend whose pipeline may replicate the tables of a database.
type Resyncer interface {
	// Resync makes the pipeline copy the named tables again, or all if none is named. It returns their sources once the
	// request is durable.
	Resync(ctx context.Context, tables []string) (sources []string, err error)
}

// resyncing is the response of the route.
type resyncing struct {
	Sources []string `json:"sources"`
}

func resync(ctx context.Context, r Resyncer, p *params) (any, error) {
	if p.err != nil {
		return nil, p.err
	}
	sources, err := r.Resync(ctx, p.Values["table"])
	return withStatus{status: http.StatusAccepted, body: resyncing{sources}}, err
}

// Resync makes the daemon copy the named tables from their database again, or all if none is named. It returns their
// sources, and does not wait for the copy.
func (c *Client) Resync(ctx context.Context, tables []string) (sources []string, _ error) {
	var result resyncing
	err := c.callJSON(ctx, http.MethodPost, "/api/v1/resync?"+url.Values{"table": tables}.Encode(), &result)
	return result.Sources, err
}

// TableComparer is a Backend that can compare its tables with those of the database that they are replicated from.
type TableComparer interface {
	// CompareTables compares the named tables, or all if none is named. It changes nothing.
	CompareTables(ctx context.Context, tables []string) ([]TableComparison, error)
}

// TableComparison says how a stored table differs from the database's.
type TableComparison struct {
	// Source names the table, and Txid is that of its stored rows.
	Source string     `json:"source"`
	Txid   batch.Txid `json:"txid"`
	// Equal, Missing, Extra and Changed count rows. Missing ones are only in the database, and extra ones only in the store.
	Equal   int64 `json:"equal"`
	Missing int64 `json:"missing"`
	Extra   int64 `json:"extra"`
	Changed int64 `json:"changed"`
	// Examples describes up to 100 of the rows that differ, a line each.
	Examples []string `json:"examples,omitempty"`
}

func compareTables(ctx context.Context, c TableComparer, p *params) (any, error) {
	if p.err != nil {
		return nil, p.err
	}
	return c.CompareTables(ctx, p.Values["table"])
}

// CompareTables makes the daemon compare the named tables with their database, or all if none is named. It waits for the
// result, which takes as long as a copy.
func (c *Client) CompareTables(ctx context.Context, tables []string) (result []TableComparison, err error) {
	err = c.withoutTimeout().callJSON(ctx, http.MethodPost, "/api/v1/resync/dry-run?"+url.Values{"table": tables}.Encode(), &result)
	return result, err
}

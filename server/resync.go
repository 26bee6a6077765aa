package server

import (
	"context"
	"net/http"
	"net/url"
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

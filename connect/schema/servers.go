package schema

import (
	"context"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/tridentd/tridentd/batch"
)

// call passes the client of each URL to request, until one of them gives an answer or a permanent error. It begins with
// the URL that has answered last. The caller holds r.mu.
func (r *Registry) call(ctx context.Context, request func(*sr.Client) error) error {
	err := r.connect()
	if err != nil {
		return err
	}
	for range r.clients {
		err = request(r.clients[r.current])
		if err == nil || notFound(err) {
			r.accepted.Store(true)
		}
		if err == nil || r.failure("", err).Kind == batch.Permanent {
			return err
		}
		r.turnToNextURL()
		if ctx.Err() != nil {
			break
		}
	}
	return err
}

// turnToNextURL makes the next call begin with another URL, if there is one. The caller holds r.mu.
func (r *Registry) turnToNextURL() { r.current = (r.current + 1) % len(r.cfg.URLs) }

// ping checks that a registry answers at the URLs. The caller holds r.mu.
func (r *Registry) ping(ctx context.Context) error {
	return r.call(ctx, func(c *sr.Client) error {
		_, err := c.SupportedTypes(ctx)
		return err
	})
}

package run

import (
	"context"
	"errors"

	"github.com/tridentd/tridentd/batch"
)

// Resync makes a run copy the tables of some sources from their databases again. It returns once the request is
// durable.
func Resync(ctx context.Context, s *Supervisor, sources []string) error {
	x := s.health.get().term.get().exec
	if x == nil {
		return batch.NewError(batch.Transient, batch.CodeUnavailable, "resync", errors.New("this process does not read the sources at present"),
			"send the request to the leader, once it is ready")
	}
	s.log.Info("tables are copied again on request", "sources", sources)
	return x.RequestLoad(ctx, sources)
}

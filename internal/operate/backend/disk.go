package backend

import (
	"context"

	"github.com/tridentd/tridentd/internal/runtime/run"
	"github.com/tridentd/tridentd/server"
)

// DiskUsage serves the route disk.
func (b *Backend) DiskUsage() (server.DiskUsage, error) {
	usage, err := run.DiskUsage(b.h.Supervisor())
	return server.DiskUsage(usage), err
}

// Reclaim serves the route reclaim.
func (b *Backend) Reclaim(ctx context.Context) (server.Reclaimed, error) {
	result, err := run.Reclaim(ctx, b.h.Supervisor())
	return server.Reclaimed(result), err
}

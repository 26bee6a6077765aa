package backend

import (
	"context"

	"github.com/tridentd/tridentd/internal/server"
)

// DiskUsage serves the route disk.
func (b *Backend) DiskUsage() (server.DiskUsage, error) {
	usage, err := b.run.DiskUsage()
	return server.DiskUsage(usage), err
}

// Reclaim serves the route reclaim.
func (b *Backend) Reclaim(ctx context.Context) (server.Reclaimed, error) {
	result, err := b.run.Reclaim(ctx)
	return server.Reclaimed(result), err
}

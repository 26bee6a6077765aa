package backend

import (
	"context"
	"net"

	"github.com/tridentd/tridentd/internal/base/pgport"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/query"
)

// This file has what the sessions of PostgreSQL's clients need: see query.Pipeline.

var _ pgport.Host = (*Backend)(nil)

// ServePostgres implements pgport.Host.
func (b *Backend) ServePostgres(l net.Listener, cfg pgport.Config) pgport.Server {
	return query.Host{Pipeline: b}.ServePostgres(l, cfg)
}

// FileWarning is empty unless the pipeline's file differs from what is running.
func (b *Backend) FileWarning() string { return b.File().Warning() }

// IsStandby reports whether the process only follows what another one commits.
func (b *Backend) IsStandby() bool { return b.run.IsStandby() }

// MemoryLimit returns the run's memory limit, in bytes.
func (b *Backend) MemoryLimit() int64 { return b.h.MemoryLimit() }

// AwaitViews waits until the views that are followed have the database's definitions.
func (b *Backend) AwaitViews(ctx context.Context, needed func(outdated []string) []string) (*plan.Import, error) {
	return b.run.AwaitImport(ctx, needed)
}

// AwaitSources blocks until this process has committed everything that the sources hold now.
func (b *Backend) AwaitSources(ctx context.Context) error {
	return b.run.AwaitSources(ctx)
}

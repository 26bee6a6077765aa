package zookeeper

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/tridentd/tridentd/internal/client/downtime"
	"github.com/tridentd/tridentd/internal/client/zkconn"
)

// downServers is a downtime.Reporter for the ensemble of one pipeline.
type downServers struct {
	pipeline string
	warnings atomic.Pointer[[]string]
}

func (d *downServers) Warnings(pipeline string) []string {
	if warnings := d.warnings.Load(); warnings != nil && pipeline == d.pipeline {
		return *warnings
	}
	return nil
}

// warnOfDownServers makes the pipeline's status name the servers of an ensemble that are down, until stop is called.
func warnOfDownServers(conn *zkconn.Conn, s *settings) (stop func()) {
	if len(s.conn.Servers) == 1 {
		return func() {} // the session's own errors name it
	}
	d := &downServers{pipeline: s.store.Pipeline}
	unregister := downtime.Register(d)
	ctx, cancel := context.WithCancel(context.Background())
	var watching sync.WaitGroup
	watching.Go(func() { conn.WatchEnsemble(ctx, func(down []string) { d.warnings.Store(&down) }) })
	return func() {
		unregister()
		cancel()
		watching.Wait()
	}
}

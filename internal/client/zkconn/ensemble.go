package zkconn

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/tridentd/tridentd/internal/base/delay"
)

const (
	// disturbanceCheck is the interval at which WatchEnsemble looks at the session, which costs no I/O.
	disturbanceCheck = time.Second
	// ensemblePause is the pause between two rounds of questions to all servers.
	ensemblePause = 5 * time.Second
)

// WatchEnsemble finds the servers that are down, until ctx ends. A session's own errors cannot name them: when the
// leader is frozen, it is the followers that do not answer requests.
//
// It queries the servers only after the session was disturbed, and then until all answer. After each round it calls
// report with one sentence for each server that is down.
func (c *Conn) WatchEnsemble(ctx context.Context, report func(down []string)) {
	var down []string
	for lines := uint64(1); delay.Sleep(ctx, disturbanceCheck) == nil; {
		session := c.Session()
		disturbed := session.Lines > lines || c.Err() != nil
		if !disturbed && len(down) == 0 {
			continue
		}
		lines = session.Lines
		down = c.serversDown(ctx)
		if ctx.Err() != nil {
			return
		}
		report(down)
		_ = delay.Sleep(ctx, ensemblePause) // the loop ends with ctx
	}
}

// serversDown describes the servers that do not respond to srvr. A server that forbids that command still responds.
func (c *Conn) serversDown(ctx context.Context) []string {
	down := make([]string, len(c.cfg.Servers))
	var asking sync.WaitGroup
	for i, server := range c.cfg.Servers {
		asking.Go(func() {
			if _, f := word(ctx, &c.cfg, server, "srvr", c.cfg.ConnectTimeout); f != nil {
				down[i] = "the ZooKeeper server " + server + " is unavailable: " + f.text
			}
		})
	}
	asking.Wait()
	return slices.DeleteFunc(down, func(text string) bool { return text == "" })
}

package plan

import (
	"slices"

	"github.com/tridentd/tridentd/internal/client/receiver"
)

// Connection is a database that a pipeline replicates, with the sources that read its tables.
type Connection struct {
	Server  receiver.Server
	Sources []*Received
}

// Connections returns the databases that the pipeline replicates. That includes the one whose views it follows even if
// it has no sources, because the replication slot outlasts the last table.
func (p *Plan) Connections() (all []Connection) {
	for _, sources := range p.ReceivedByServer() {
		all = append(all, Connection{Server: sources[0].Server, Sources: sources})
	}
	views := p.Following.Views
	isFollowed := func(c Connection) bool { return c.Server.Name() == views.Server.Name() }
	if views != nil && !slices.ContainsFunc(all, isFollowed) {
		all = append(all, Connection{Server: views.Server})
	}
	return all
}

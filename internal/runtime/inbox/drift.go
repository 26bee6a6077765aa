package inbox

import (
	"context"

	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
)

// Drifts returns what the receivers of a plan have saved about its views and functions.
func Drifts(ctx context.Context, snap *pebblestate.Snapshot, p *plan.Plan) ([]receiver.Drift, error) {
	var all []receiver.Drift
	for _, sources := range p.ReceivedByServer() {
		server, namesakes := sources[0].Server, sources[0].Table.Namesakes
		reporter, ok := server.(receiver.DriftReporter)
		if !ok || len(namesakes) == 0 {
			continue
		}
		notes, err := readNotes(ctx, snap)
		if err != nil {
			return nil, err
		}
		drifts, err := reporter.Drifts(notes[server.Name()].State, namesakes)
		if err != nil {
			return nil, err
		}
		all = append(all, drifts...)
	}
	return all, nil
}

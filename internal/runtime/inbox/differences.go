package inbox

import (
	"context"

	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
)

// Differences returns what the receivers of a plan have saved about the settings of their servers, by affected source.
func Differences(ctx context.Context, snap *pebblestate.Snapshot, p *plan.Plan) (map[string][]receiver.Difference, error) {
	all := map[string][]receiver.Difference{}
	for _, sources := range p.ReceivedByServer() {
		server := sources[0].Server
		reporter, ok := server.(receiver.DifferenceReporter)
		if !ok {
			continue
		}
		notes, err := readNotes(ctx, snap)
		if err != nil {
			return nil, err
		}
		found, err := reporter.Differences(notes[server.Name()].State)
		if err != nil {
			return nil, err
		}
		for _, d := range found {
			for _, source := range sources {
				if name := source.Table.Source; d.Source == "" || d.Source == name {
					all[name] = append(all[name], d)
				}
			}
		}
	}
	return all, nil
}

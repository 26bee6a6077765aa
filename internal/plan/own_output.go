package plan

import "github.com/tridentd/tridentd/internal/client/ownoutput"

// SetOwnOutput sets Source.OwnOutput of all sources to the output of the sinks, and the plan's journal.
func (p *Plan) SetOwnOutput(own ownoutput.Set) {
	own.Pipeline = p.Name
	if p.Journal != nil {
		own.Journal = p.Name
	}
	for _, s := range p.Sources {
		s.OwnOutput = own
	}
}

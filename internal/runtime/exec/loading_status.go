package exec

import (
	"maps"

	"github.com/tridentd/tridentd/internal/base/phrase"
)

// LoadingWarnings names the open transactions for which the loading of a source waits. It does no I/O.
func (x *Executor) LoadingWarnings() []string { return x.planner.blockedLoads() }

func (p *planner) blockedLoads() (all []string) {
	p.mu.Lock()
	loading := maps.Clone(p.loading)
	p.mu.Unlock()
	for i, s := range p.plan.Sources {
		ends, loads := loading[s.ID]
		if !loads {
			continue
		}
		for _, st := range p.sources.emitters[i].Status() {
			if st.End < 0 || st.End >= min(st.LogEnd, ends[st.Partition]) {
				continue
			}
			all = append(all, p.plan.Speller().Sprintf(
				"%s is loaded first, so the other sources wait for the open transaction that begins at offset %d of "+
					"topic %s, partition %d; its producer must commit or abort it",
				phrase.Source(s.ID), st.End, st.Partition.Topic, st.Partition.Number))
		}
	}
	return all
}

// logBlockedLoads logs the first open transactions that delay the loading, so that a run without a listener does not
// wait in silence.
func (p *planner) logBlockedLoads() {
	if p.loggedBlockedLoad || len(p.loading) == 0 {
		return
	}
	for _, text := range p.blockedLoads() {
		p.log.Warn(text)
		p.loggedBlockedLoad = true
	}
}

package align

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/logging"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/format/debezium"
	"github.com/tridentd/tridentd/internal/op/cdc"
)

// Two database servers can use the same transaction IDs. An event names its server, but a commit does not: only its
// topic does, as in east.transaction. If no topic of commits is named after a server, all share one space of IDs.

// servers is what a group knows about the servers of its events.
type servers struct {
	one        bool     // see debezium.Options.OneServer
	names      []string // the server names in all events so far, including earlier runs
	haveTopics bool     // a topic of commits is named after one of the servers
	localIDs   bool     // an event has had an ID that another server can use too
	changed    bool     // names or haveTopics has changed since the last Reset, so records may have the wrong server

	topics map[stream]string // the first topic in which this run has seen each stream
	warned bool              // noteTopic has logged its warning
}

// stream identifies the events of one table of a server, or its commits if the table is empty.
type stream struct{ server, table string }

// key identifies a transaction across servers.
type key struct{ server, id string }

func (k key) hash() uint64 { return hashOn(k.server, cdc.HashID(k.id)) }

// hashOn combines a server with the hash of an ID.
func hashOn(server string, id uint64) uint64 { return cdc.HashID(server) ^ id }

// ofTopic returns the server that a topic or file of commits is named after, or "". A mirror may have added a prefix.
func (s *servers) ofTopic(topic string) (server string) {
	dotted := "." + topic[strings.LastIndexByte(topic, '/')+1:]
	for _, name := range s.names {
		if len(name) > len(server) && strings.Contains(dotted, "."+name+".") {
			server = name
		}
	}
	return server
}

// keyOf returns the key of an event's transaction.
func (s *servers) keyOf(m debezium.Membership) key {
	switch {
	case !s.haveTopics:
		return key{id: m.ID}
	case m.Server == "": // a transform has removed it
		return key{s.names[0], m.ID}
	}
	return key{m.Server, m.ID}
}

// assign sets the server of a new partition of commits.
func (s *servers) assign(p *partition) {
	p.server = s.ofTopic(p.id.Topic)
	if p.server != "" && !s.haveTopics {
		s.haveTopics = true
		s.changed = true
	}
}

// noteServer remembers the server of an event.
func (g *Group) noteServer(ctx context.Context, m debezium.Membership) error {
	s := &g.servers
	s.localIDs = s.localIDs || m.ID != "" && !m.Global
	if s.one || m.Server == "" || slices.Contains(s.names, m.Server) {
		return nil
	}
	name := strings.Clone(m.Server)
	if err := g.cfg.Learn(ctx, g.cfg.Commits, len(s.names), name); err != nil {
		return err
	}
	s.names = append(s.names, name)
	s.changed = true
	return nil
}

// noteTopic warns if a stream is in two topics, which may be those of shards whose source.name is equal or absent.
func (g *Group) noteTopic(of stream, topic string) {
	s := &g.servers
	if s.one || s.warned {
		return
	}
	first, known := s.topics[of]
	if !known {
		s.topics[stream{strings.Clone(of.server), strings.Clone(of.table)}] = topic
	}
	if !known || first == topic || !s.localIDs {
		return
	}
	s.warned = true
	logging.Warn(g.cfg.Logger, logging.Warning{
		Subject: "source " + g.cfg.Commits + ", transaction IDs",
		Text: "no source.name tells the transactions of " + first + " and " + topic + " apart; if those are shards, " +
			"transactions with equal IDs can be applied in part",
		Remedy: phrase.Of("give each connector its own topic.prefix, and keep source.name in its events; %s", cdc.OneServerRemedy),
	})
}

// noteTopicsOfCommits calls noteTopic for each topic of commits, except for those whose server has had no event yet.
func (g *Group) noteTopicsOfCommits() {
	for _, p := range g.commits() {
		if g.servers.localIDs && (p.server != "" || !g.servers.haveTopics) {
			g.noteTopic(stream{server: p.server}, p.id.Topic)
		}
	}
}

// FoundServer reports whether Choose has returned nothing only because it has found another server. After a Reset, it
// can continue without further records.
func (g *Group) FoundServer() bool { return g.servers.changed }

// checkServers fails if the transactions of several servers could be taken for each other.
func (g *Group) checkServers() error {
	s := &g.servers
	if len(s.names) < 2 || s.haveTopics || !s.localIDs || len(g.commits()) == 0 {
		return nil
	}
	err := fmt.Errorf("the change events come from the servers %s, but source %s does not show which of them a commit belongs to",
		strings.Join(s.names, ", "), g.cfg.Commits)
	remedy := phrase.Of("read the commits of each server from its own topic or file, such as %s.transaction, or with a new "+
		"source for each; %s", s.names[0], cdc.RenamedServerRemedy)
	return phrase.NewError(batch.Permanent, batch.CodeConfiguration, "plan", err, remedy)
}

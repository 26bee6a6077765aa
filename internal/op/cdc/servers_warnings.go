package cdc

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/format/debezium"
	"github.com/tridentd/tridentd/internal/plan"
)

var keyByTopic = phrase.ByLanguage{
	SQL:  "declare the column _topic text and add it to the PRIMARY KEY",
	YAML: "add _topic to the table's key",
	Go:   "fill a field with debezium.Format.Topic and add it to the table's key",
}

var setOneServer = phrase.Set(phrase.Option("one_server", "true").Where("on the source").InGo("debezium.Format.OneServer"))

var (
	// RenamedServerRemedy is the advice for events that seem to come from several servers.
	RenamedServerRemedy = phrase.Of("if only the connector's topic.prefix has changed, %s, and rebuild", setOneServer)
	// OneServerRemedy is the advice for topics that may belong to several servers.
	OneServerRemedy = phrase.Of("if they come from one server, %s", setOneServer)
)

// noteTopic remembers that an event's topic has its table and server, even if its position needs no lane.
func (o *logReader) noteTopic(e *Event) {
	id := laneID{e.Origin.Partition, e.Table, e.Position.Log}
	if id == o.noted || e.Op == debezium.OpTombstone {
		return
	}
	o.noted = id
	o.laneOf(id)
	if !e.OneServer {
		o.topics[laneID{table: id.table, log: id.log}] = id.from.Topic
	}
}

// warnOfSeveralTopics warns if nothing but their topics tells some events apart. They may come from shards whose
// source.name is equal or absent.
func (o *logReader) warnOfSeveralTopics() {
	var pairs []string
	for id := range o.lanes { // order: the minimum is taken
		topic, ok := o.topics[laneID{table: id.table, log: id.log}]
		if ok && topic != id.from.Topic {
			pairs = append(pairs, id.from.Topic+" and "+topic)
		}
	}
	if pairs == nil {
		return
	}
	o.c.Warn(plan.Warning{
		Subject: "table " + o.name + ", several topics",
		Text: "no source.name tells the events of " + slices.Min(pairs) + " apart; if those are shards, they overwrite " +
			"and truncate each other's rows",
		Remedy: o.c.Speller.Sprintf("to keep their rows apart, %s; %s", keyByTopic, OneServerRemedy),
	})
}

// warnOfOtherServer warns if a truncate spares an earlier row only because that has another server's name.
func (o *rules) warnOfOtherServer(x *entry) {
	spares := func(truncate debezium.Position) bool {
		return !truncate.SameLog(x.position) && x.position.Time <= truncate.Time
	}
	if o.warned.otherServer || !x.live || !o.hasTruncate(x.table, spares) {
		return
	}
	o.warned.otherServer = true
	o.c.Warn(plan.Warning{
		Subject: "table " + o.table + ", truncate on one server",
		Text: "a truncate has left the rows of other servers; this is wrong only if one of them is " +
			"the same server under an earlier source.name",
		Remedy: RenamedServerRemedy.Spell(o.c.Speller),
	})
}

// warnOfUnknownServer warns if the truncate of one server deletes a row that may be of another.
func (o *rules) warnOfUnknownServer(x *entry, n *notice) {
	if o.warned.unknownServer || x.position.Log != 0 || n.at.Log == 0 {
		return
	}
	o.warned.unknownServer = true
	o.c.Warn(mergedServersWarning(o.c, o.table, "a truncate has deleted rows that an earlier release has stored "+
		"without their server; this is wrong if the table has rows of several servers"))
}

// warnOfMergedServers warns if the lanes show that a table which an earlier release has written has several servers.
// A rebuild removes that release's lanes, and so ends the warning.
func (o *logReader) warnOfMergedServers() {
	var merged, several bool
	var seen int64
	for id, l := range o.lanes { // order: neither flag depends on it
		if id.log == 0 {
			merged = merged || l.Progress != debezium.Progress{}
			continue
		}
		several = several || seen != 0 && seen != id.log
		seen = id.log
	}
	if merged && several {
		o.c.Warn(mergedServersWarning(o.c, o.name, "the events come from several servers, which an earlier release "+
			"has taken for one; a truncate on one of them may have deleted or hidden the rows of another"))
	}
}

func mergedServersWarning(c *plan.KeyContext, table, text string) plan.Warning {
	return plan.Warning{
		Subject: "table " + table + ", rows of an earlier release",
		Text:    text,
		Remedy:  c.Speller.Sprintf("to restore such rows, %s", remedy.Migrate(cmdline.Rebuild.Set("all"))),
	}
}

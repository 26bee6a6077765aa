package cdc

import (
	"errors"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/format/debezium"
)

// A further source.name is either a shard or a connector with a new topic.prefix. Log positions cannot tell which, because
// a prefix often changes along with the log, as in an upgrade. This file stops the run where the rows depend on that.

var setShards = phrase.Set(phrase.Option("one_server", "false").Where("on the source").InGo("debezium.Format.Shards"))

// unknownServerError returns the error for an event whose server may be a shard or a renamed connector. The event is
// not a bad record, because skipping the event would be wrong in both cases.
func unknownServerError(table string, e *Event) error {
	cause := errors.New("the events of " + e.Table + " have several values of source.name, and the effect of this one " +
		"depends on whether they come from one server")
	remedy := phrase.Of("if only the connector's topic.prefix has changed, %s; if they are shards, %s", setOneServer, setShards)
	return phrase.NewError(batch.Permanent, batch.CodeConfiguration, "latest "+table, cause, remedy).
		At(e.Origin.Partition, e.Origin.Offset)
}

// mayBeRenamed reports whether an event names its table and its server, and no setting says what that name means.
func (e *Event) mayBeRenamed() bool {
	return !e.OneServer && !e.Shards && e.Position.Log != 0 && e.Table != ""
}

// checkServer fails for a truncate if its server may have rows under an earlier name. It has none if its snapshot has read
// them again, or if the other name is still in use after the truncate.
func (o *logReader) checkServer(truncate *Event) error {
	at := truncate.Position
	if _, hasSnapshot := o.snapshots.of(truncate.Table, at.Log); hasSnapshot || !truncate.mayBeRenamed() {
		return nil
	}
	lastChanges := map[int64]int64{} // their times, by server
	for id, l := range o.lanes {     // order: maxima are taken
		if id.table == truncate.Table && id.log != 0 && id.log != at.Log {
			last, _ := l.LastChange()
			lastChanges[id.log] = max(lastChanges[id.log], last.Time)
		}
	}
	for _, last := range lastChanges { // order: the error is the same for all
		if last <= at.Time {
			return unknownServerError(o.name, truncate)
		}
	}
	return nil
}

// checkServer fails for an event of the given lane that would replace or repeat the rows of another lane, if the two
// were of one server.
func (o *keylessLog) checkServer(e *Event, d *details, id string, isFirst bool) error {
	replaces := e.Op == debezium.OpTruncate || e.Op == debezium.OpSnapshot && !o.lanes[id].isReading(e.Position, d.mark)
	if !e.mayBeRenamed() || !replaces && !isFirst {
		return nil
	}
	for _, other := range o.lanesOf(e.Table) {
		if other != id && (replaces || e.Position.Time <= o.lanes[other].lastTime()) {
			return unknownServerError(o.name, e)
		}
	}
	return nil
}

// lanesOf returns the sorted IDs of the lanes of a database table on all servers.
func (o *keylessLog) lanesOf(table string) (ids []string) {
	for id := range o.lanes { // order: they are sorted
		if id == table || strings.HasPrefix(id, idPrefix(table)) {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// latestLaneOf returns the ID of the lane that a table continues under one_server. The lane may be older than that
// setting.
func (o *keylessLog) latestLaneOf(table string) string {
	if id, ok := o.latest[table]; ok {
		return id
	}
	latest := table
	for i, id := range o.lanesOf(table) {
		if i == 0 || o.lanes[id].lastTime() > o.lanes[latest].lastTime() {
			latest = id
		}
	}
	o.latest[table] = latest
	return latest
}

func (l *keylessLane) lastTime() int64 { return max(l.snapshot.Time, l.highest.at.Time) }

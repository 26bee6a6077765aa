package cdc

import (
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/tridentd/tridentd/internal/format/debezium"
)

// origins lets an error name the topic of a stored row, whose position has only a checksum of its server's name. No
// result may depend on it: in a cluster, it is empty except on the worker that reads the log.
type origins struct {
	lanes atomic.Pointer[map[laneID]*lane]
}

// set takes the lanes of the log. The caller must not add any afterwards.
func (o *origins) set(lanes map[laneID]*lane) { o.lanes.Store(&lanes) }

// describe says where a change of a database table has come from. table may be empty.
func (o *origins) describe(table string, at debezium.Position) string {
	if topics := o.topicsOf(table, at.Log); len(topics) > 0 {
		return describeTable(table) + " in " + strings.Join(topics, " or ")
	}
	if at.Time == 0 {
		return describeTable(table)
	}
	return describeTable(table) + " on the server that changed it at " + time.UnixMilli(at.Time).UTC().Format(time.RFC3339Nano)
}

// topicsOf returns the first few topics or files that have the events of a table on one server.
func (o *origins) topicsOf(table string, log int64) (topics []string) {
	const most = 3
	lanes := o.lanes.Load()
	if lanes == nil {
		return nil
	}
	for id := range *lanes { // order: sorted below
		if id.log == log && (table == "" || id.table == table) {
			topics = append(topics, id.from.Topic)
		}
	}
	slices.Sort(topics)
	topics = slices.Compact(topics)
	if len(topics) > most {
		return append(topics[:most], "others")
	}
	return topics
}

func describeTable(name string) string {
	if name == "" {
		return "a table"
	}
	return "table " + name
}

package cdc

import (
	"fmt"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/value"
)

var setSharedKeys = phrase.Set(phrase.Option("shared_keys", "true").Where("on the source").InGo("debezium.Format.SharedKeys"))

// checkSharedKey fails if an event meets a row of another server or database table, or a delete of another server, whose
// tombstone may still follow. Applying it is right after a rename, and wrong for shards that number their own rows.
func (o *rules) checkSharedKey(x *entry, e *Event) error {
	otherServer := !e.Position.SameLog(x.position)
	otherTable := x.live && e.Table != x.table && e.Table != "" && x.table != ""
	if e.SharedKeys || !otherServer && !otherTable {
		return nil
	}
	cause := fmt.Errorf("the key %s has events from two servers or database tables: from %s, and from %s; "+
		"if those are different rows, they would overwrite each other",
		value.KeyText(e.Key), o.origins.describe(x.table, x.position), describeTable(e.Table))
	remedy := phrase.Of("to keep the rows of each topic apart, %s; if it is one row that has moved, or whose table or "+
		"connector has been renamed, %s", keyByTopic, setSharedKeys)
	return phrase.NewError(batch.Permanent, batch.CodeSharedKey, "latest "+o.table, cause, remedy).
		At(e.Origin.Partition, e.Origin.Offset)
}

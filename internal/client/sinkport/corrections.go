package sinkport

import (
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
)

// The corrections of sinks in SQL. docs/internals/format.md describes them.
const (
	SinkKeys = "sink-keys"
	SinkZone = "sink-zone"
)

// OutdatedWarning is logged for a sink that runs without one of the corrections above.
const OutdatedWarning = "this release corrects the rows that a sink writes; the pipeline keeps computing them the old way " +
	"until it is migrated"

// CorrectionRemedy names the migration that corrects some sinks. Unless all of them upsert, their earlier rows stay.
func CorrectionRemedy(upserts bool, sinks ...string) phrase.Phrase {
	var flags cmdline.Flags
	if !upserts {
		flags = append(flags, cmdline.Accept)
	}
	return remedy.Migrate(append(flags, cmdline.Rebuild.Each(sinks)...)...)
}

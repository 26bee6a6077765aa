package icebergsink

import (
	"fmt"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/doctor"
)

// manySnapshots is the number above which a table's metadata has several megabytes. Each commit reads and writes all of it.
const manySnapshots = 5000

// checkHistory returns a warning if the loaded table has so many snapshots that commits are slow.
func (s *Sink) checkHistory(subject string) []doctor.Finding {
	if !s.table.IsLoaded() {
		return nil
	}
	count := len(s.table.Metadata().Snapshots())
	if count <= manySnapshots {
		return nil
	}
	return []doctor.Finding{{
		Level: doctor.Warn, Subject: subject, Code: batch.CodeConfiguration,
		Text:   fmt.Sprintf("the table has %d snapshots, which make each commit slow", count),
		Remedy: "lower the table's property history.expire.max-snapshot-age-ms and set expire_snapshots, or raise commit_every",
	}}
}

// logLongHistory logs the warning of checkHistory once in a run.
func (s *Sink) logLongHistory() {
	if s.hasLoggedHistory {
		return
	}
	for _, f := range s.checkHistory(s.cfg.Table) {
		s.cfg.Logger.Warn(f.Text, "table", f.Subject, "remedy", f.Remedy)
		s.hasLoggedHistory = true
	}
}

package icebergsink

import (
	"context"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/doctor"
)

const otherPartitioning = "the table keeps its own partitioning, because partition_by applies only to a new table"

func (s *Sink) hasOtherPartitioning() bool {
	return len(s.partitioning) > 0 && !s.table.IsPartitionedBy(s.partitioning)
}

// Check reports whether a sink could write to its table. It changes nothing, so it does not test the permission to write.
func Check(ctx context.Context, cfg Config) []doctor.Finding {
	subject := "iceberg table " + cfg.Table
	s, err := New(cfg)
	if err != nil {
		return []doctor.Finding{doctor.Of(subject, err)}
	}
	defer s.Close(ctx) //nolint:errcheck // it has only read
	text, err := s.inspect(ctx)
	if err != nil {
		return []doctor.Finding{doctor.Of(subject, err)}
	}
	return slices.Concat([]doctor.Finding{{Subject: subject, Text: text}}, s.checkPartitioning(subject), s.checkRequired(subject),
		s.checkHistory(subject))
}

// inspect describes the table, or returns the error at which a run would stop.
func (s *Sink) inspect(ctx context.Context) (string, error) {
	if exists, err := s.load(ctx); !exists {
		return "does not exist yet, and will be created", err
	}
	if err := s.table.CheckStorage(ctx); err != nil {
		return "", err
	}
	binding, err := s.bind()
	if err != nil {
		return "", err
	}
	at, err := s.countedState(ctx)
	if err != nil {
		return "", err
	}
	stored, err := s.parseProgress(s.property, s.table.Metadata().Properties()[s.property])
	if err == nil && stored.Txid != at.Txid {
		return "", s.behind(at)
	}
	if binding.NeedsAlter() {
		return at.public().Text() + "; columns will be added or widened", err
	}
	return at.public().Text(), err
}

// checkRequired warns of the required columns for which the sink does not reject a null as a bad record.
func (s *Sink) checkRequired(subject string) (warnings []doctor.Finding) {
	if !s.table.IsLoaded() {
		return nil
	}
	binding, err := s.bind()
	if err != nil {
		return []doctor.Finding{doctor.Of(subject, err)}
	}
	for _, f := range binding.Fields {
		if f.Required && !slices.Contains(s.cfg.NotNull, f.Name) {
			warnings = append(warnings, doctor.Finding{
				Level: doctor.Warn, Subject: subject, Code: batch.CodeConfiguration,
				Text:   "the column " + f.Name + " is required, so a null would stop the sink until the table is changed",
				Remedy: "make the column optional, unless the query can never have a null there",
			})
		}
	}
	return warnings
}

func (s *Sink) checkPartitioning(subject string) []doctor.Finding {
	if !s.table.IsLoaded() || !s.hasOtherPartitioning() {
		return nil
	}
	return []doctor.Finding{{
		Level: doctor.Warn, Subject: subject, Code: batch.CodeConfiguration, Text: otherPartitioning,
		Remedy: "change the table's partitioning with another tool, or remove partition_by",
	}}
}

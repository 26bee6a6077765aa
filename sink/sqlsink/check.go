package sqlsink

import (
	"context"
	"strings"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/client/sqldb"
)

// checkTimeout limits the total duration of Check.
const checkTimeout = 8 * time.Second

// Check verifies that a sink's database is reachable, that the table matches the settings and that the user may write
// to it, and reads the progress. It changes nothing.
func Check(ctx context.Context, cfg Config) []doctor.Finding {
	progress := "sink " + cfg.Sink
	cfg.Timeout, cfg.readOnly = checkTimeout, true
	s, err := New(cfg)
	if err != nil {
		return []doctor.Finding{doctor.Of(progress, err)}
	}
	defer s.db.Close() //nolint:errcheck // nothing was written
	ctx, cancel := s.limit(ctx)
	defer cancel()
	server, table := cfg.dialect().Name()+" "+s.db.Place, cfg.dialect().Name()+" table "+cfg.Table
	if cfg.noFile() {
		p, err := s.checkSetup(ctx)
		if err != nil {
			return []doctor.Finding{doctor.Of(server, err)}
		}
		return []doctor.Finding{p.announcement(table)}
	}
	version, err := s.dialect.Version(ctx, s.db)
	if err != nil {
		return []doctor.Finding{doctor.Of(server, s.failure("querying the version", err))}
	}
	all := []doctor.Finding{{Subject: server, Text: version}}
	findings, err := s.checkTable(ctx, table)
	if err != nil {
		findings = []doctor.Finding{doctor.Of(table, phrase.FromContext(ctx).Error(s.failure("looking at the table", err)))}
	}
	all = append(all, findings...)
	p, readErr := s.read(ctx, s.db)
	if readErr == nil {
		return append(all, doctor.Finding{Subject: progress, Text: p.Text()})
	}
	failure := s.failure("reading the progress", readErr)
	if err != nil && batch.CodeOf(failure) == batch.CodeUnauthorized { // the table's finding has the grants
		return all
	}
	return append(all, doctor.Of(progress, failure))
}

// checkSetup returns the setup that a run will perform, or the error that would stop the run.
func (s *Sink) checkSetup(ctx context.Context) (*setup, error) {
	if g, ok := s.dialect.(guarded); ok {
		if err := g.refusal(ctx, &s.cfg, s.db); err != nil {
			return nil, err
		}
	}
	p, err := s.planSetup(ctx)
	if err != nil {
		return nil, err
	}
	if p.blocked() || len(p.denials) > 0 {
		return nil, setupError(p)
	}
	return p, nil
}

// announcement says what a run will do about a table that does not fit.
func (p *setup) announcement(subject string) doctor.Finding {
	switch {
	case p.earlierOutput != "":
		return doctor.Finding{
			Level: doctor.Warn, Subject: subject, Code: batch.CodeSinkBehind, Text: strings.Join(p.problems, "; "),
			Remedy: "if the table was dropped, restore it or start over; otherwise the run creates it",
		}
	case p.missing:
		return doctor.Finding{Subject: subject, Text: "there is no table " + p.cfg.Table + " yet: the run creates it"}
	}
	return doctor.Finding{Subject: subject, Text: strings.Join(p.problems, "; ") + ": the run alters it"}
}

// checkTable validates the table as a claim would, without changing anything.
func (s *Sink) checkTable(ctx context.Context, subject string) ([]doctor.Finding, error) {
	p, err := s.checkSetup(ctx)
	if err != nil {
		return nil, err
	}
	if len(p.problems) > 0 {
		return []doctor.Finding{p.announcement(subject)}, nil
	}
	columns, err := s.inspect(ctx, s.db)
	if err != nil {
		return nil, err
	}
	if err := s.cfg.checkStateKey(columns); err != nil {
		return nil, err
	}
	fits := doctor.Finding{Subject: subject, Text: written(&s.cfg, columns)}
	return append([]doctor.Finding{fits}, s.checkKeyLog(ctx, subject, columns)...), nil
}

// written describes the columns and the key that the sink writes, for a finding.
func written(cfg *Config, columns []sqldb.Column) string {
	var all []string
	for _, c := range columns {
		all = append(all, strings.TrimSpace(c.Name+" "+c.Type))
	}
	text := "takes " + strings.Join(all, ", ")
	if len(cfg.Key) > 0 {
		return text + "; rows are identified by " + strings.Join(cfg.Key, ", ")
	}
	return text + "; each record is a row"
}

package run

import (
	"context"
	"strings"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/definition"
	"github.com/tridentd/tridentd/internal/runtime/migrate"
	"github.com/tridentd/tridentd/pebblestate"
)

// warnOfUnorderedChange warns if a standby's takeover changes the stored pipeline, and no revision shows that the
// standby has the newer version. It may be a process with the old file, which undoes a rollout.
func (s *Supervisor) warnOfUnorderedChange(ctx context.Context, db *pebblestate.DB) error {
	p := s.cfg.Plan
	if !s.cfg.Standby {
		return nil
	}
	stored, err := definition.RevisionOf(ctx, db)
	if err != nil || p.Revision.Compare(stored) > 0 || p.Revision.WantedAt > stored.WantedAt {
		return err
	}
	changed, err := migrate.ChangedAtStart(ctx, p, db)
	if len(changed) == 0 {
		return err
	}
	remedy := phrase.Of("if this process has the old version, start the new one again and stop this one; "+
		"to prevent that, give each version a higher revision: %s", definition.SetRevision(stored.Number+1))
	s.notices.Warn(plan.Warning{
		Subject: "takeover",
		Text: "this process changes " + strings.Join(changed, ", ") +
			", and no revision shows that its version is the newer one",
		Remedy: remedy.Spell(p.Speller()),
	})
	return nil
}

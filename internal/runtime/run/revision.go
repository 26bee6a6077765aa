package run

import (
	"context"
	"strings"

	"github.com/tridentd/tridentd/internal/change/decide"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
)

// warnOfUnorderedChange warns if a standby's takeover changes the stored pipeline, and no revision shows that the
// standby has the newer version. It may be a process with the old file, which undoes a rollout.
func (t *term) warnOfUnorderedChange(ctx context.Context, db *pebblestate.DB, p *plan.Plan) error {
	s := t.s
	if !s.cfg.Standby || t.get().warnings != nil {
		return nil
	}
	facts, err := decide.Read(ctx, db, nil)
	if err != nil || isKnownNewer(p.Revision, facts.Revision()) {
		return err
	}
	changed, err := decide.ChangedAtStart(facts, p)
	if len(changed) == 0 {
		return err
	}
	text := "at its takeover, this process changes " + strings.Join(changed, ", ") +
		", and no revision shows that its version is the newer one"
	remedy := p.Speller().Sprintf("if it has the old version, start the new one again and stop this one; "+
		"to prevent that, give each version a higher revision: %s", definition.SetRevision(facts.Revision().Number+1))
	s.log.Warn(text, "remedy", remedy)
	t.update(func(st *termState) { st.warnings = []string{text + " (" + remedy + ")"} })
	return nil
}

// isKnownNewer reports whether own is known to be a later version than stored. A later start under the same name does
// not show that: the two may differ in something that the name does not cover, such as an environment variable.
func isKnownNewer(own, stored plan.Revision) bool {
	firstNamed := stored.Name == "" && own.WantedAt > 0
	return own.Compare(stored) > 0 || firstNamed
}

package plan

import (
	"errors"
	"fmt"
	"regexp"
)

// EveryState stands for all states in a list of states to rebuild.
const EveryState = "all"

// Migration is a migration that a pipeline file or program declares, so that a run applies it automatically. The fields
// mean the same as the flags of the command migrate. A store applies each Name once: see History.Migrations.
type Migration struct {
	Name      string
	Accept    bool
	Rename    []Rename
	Rebuild   []string // may hold EveryState
	Backfill  []string
	FromInput bool
	Drop      []string
	Convert   []Conversion // no flag can say this

	DropFields []StoredField
	StartEmpty []string
	AcceptLoss []string
}

// Check returns an error if the migration cannot be applied to any store.
func (m *Migration) Check() error {
	fills := len(m.Rebuild)+len(m.Backfill) > 0
	named := len(m.Rename) + len(m.Drop) + len(m.DropFields) + len(m.Convert) + len(m.StartEmpty) + len(m.AcceptLoss)
	switch {
	case m.FromInput && !fills:
		return errors.New("it reads from the input, but rebuilds and backfills no state")
	case !fills && !m.Accept && named == 0:
		return errors.New("it decides nothing")
	}
	return nil
}

// Rename maps the stored name of a state or source to its name in the pipeline.
type Rename struct {
	Kind     string // "state" or "source"; it may be empty if only one of them fits
	Old, New string
}

// ParseRename is the inverse of Rename.String.
func ParseRename(text string) (Rename, error) {
	m := renaming.FindStringSubmatch(text)
	if m == nil {
		return Rename{}, fmt.Errorf("%q: expected OLD=NEW, state:OLD=NEW or source:OLD=NEW", text)
	}
	return Rename{Kind: m[1], Old: m[2], New: m[3]}, nil
}

// renaming matches a Rename. In a name, an equals sign or a colon is in double quotes.
var renaming = regexp.MustCompile(`^(?:(state|source):)?((?:"[^"]*"|[^"=:])+)=((?:"[^"]*"|[^":])+)$`)

// String returns the form that the flag --rename takes.
func (r Rename) String() string {
	if r.Kind == "" {
		return r.Old + "=" + r.New
	}
	return r.Kind + ":" + r.Old + "=" + r.New
}

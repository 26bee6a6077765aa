package plandiff

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/lists"
	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/plan"
)

// This file is the codec of txstate.Entry.Migrated. The ledger's chain covers that text, so it must not change. A step
// has one of these forms, in which braces enclose an optional part:
//
//	ACTION{ NAME}
//	rename OLD=NAME
//	rename source:OLD=NAME
//	correct CORRECTION in NAME
//	accept KIND NAME: DIFFERENCE{ (feeds STATE, STATE...){; EFFECT}}
//
// The text is unambiguous, because a name has an equals sign or a colon only inside double quotes (see package relname).

// The actions that only the ledger has.
const (
	ActionInPlace    = "in place"    // the migration has changed the store itself, not a copy; it comes first
	ActionDeclared   = "declared as" // the pipeline has declared the migration under Name
	ActionAcceptLoss = "accept loss" // a sink or a state may miss or repeat results
	ActionCorrect    = "correct"     // by earlier releases: a state or a source has the Correction from now on
	ActionFetch      = "fetch"       // the fill has copied a table from its database, so no batch has recorded those rows
)

// LedgerStep is one step of a migration, as its ledger entry records it.
type LedgerStep struct {
	Action string
	// Name is that of the step's subject afterwards. Old is its name before a rename.
	Name, Old string
	// Correction is set for ActionCorrect.
	Correction string
	// Kind, Difference and Feeds are set for ActionAccept. They are the kind of the subject, a description of what
	// differs, and the rest of that description from the list of affected states on.
	Kind, Difference, Feeds string
}

// feedsMark begins the list of affected states in the description of a difference.
const feedsMark = " (feeds "

func encodeFeeds(states []string) string { return feedsMark + strings.Join(states, ", ") + ")" }

// Ledger returns what the ledger records of a step.
func (s *Step) Ledger() LedgerStep {
	recorded := LedgerStep{Action: s.Action, Name: s.Name, Old: s.Old}
	if s.Action == ActionAccept {
		recorded.Kind, recorded.Name = s.Difference.KindAndName()
		recorded.Difference, recorded.Feeds = s.Difference.describe()
	}
	return recorded
}

// String returns the step's encoding, which resembles the flags of the command migrate.
func (s LedgerStep) String() string {
	switch {
	case s.Name == "":
		return s.Action
	case s.Action == ActionRename, s.Action == ActionRenameMap:
		return s.Action + " " + s.Old + "=" + s.Name
	case s.Action == ActionRenameSource:
		return s.Action + ":" + s.Old + "=" + s.Name
	case s.Action == ActionCorrect:
		return s.Action + " " + s.Correction + " in " + s.Name
	case s.Action == ActionAccept:
		return s.Action + " " + s.Kind + " " + s.Name + ": " + s.Difference + s.Feeds
	}
	return s.Action + " " + s.Name
}

// EncodeSteps returns txstate.Entry.Migrated.
func EncodeSteps(steps []LedgerStep) []string {
	return lists.Map(steps, func(s LedgerStep) string { return s.String() })
}

// DecodeSteps is the inverse of EncodeSteps. A text of an unknown form becomes the Action of a step without a Name.
func DecodeSteps(migrated []string) (steps []LedgerStep) {
	for _, text := range migrated {
		s := decodeStep(text)
		if s.String() != text {
			s = LedgerStep{Action: text}
		}
		steps = append(steps, s)
	}
	return steps
}

func decodeStep(text string) LedgerStep {
	action, rest := cutAction(text)
	s := LedgerStep{Action: action}
	switch action {
	case ActionRename, ActionRenameSource, ActionRenameMap:
		s.Old, s.Name, _ = relname.Cut(rest, "=")
	case ActionCorrect:
		s.Correction, s.Name, _ = strings.Cut(rest, " in ")
	case ActionAccept:
		s.Kind, rest, _ = strings.Cut(rest, " ")
		s.Name, s.Difference, _ = relname.Cut(rest, ": ")
		if at := strings.Index(s.Difference, feedsMark); at >= 0 {
			s.Difference, s.Feeds = s.Difference[:at], s.Difference[at:]
		}
	default:
		s.Name = rest
	}
	return s
}

// cutAction splits the encoding of a step after its action.
func cutAction(text string) (action, rest string) {
	if text == ActionInPlace {
		return text, ""
	}
	if rest, ok := strings.CutPrefix(text, ActionRenameSource+":"); ok {
		return ActionRenameSource, rest
	}
	for _, action := range []string{ActionDeclared, ActionAcceptLoss, ActionDropField, ActionDropMap, ActionRenameMap} {
		if rest, ok := strings.CutPrefix(text, action+" "); ok {
			return action, rest
		}
	}
	action, rest, _ = strings.Cut(text, " ")
	return action, rest
}

// MayChangeRows reports whether the steps of a ledger entry may have changed the rows of a state. That is true of any
// step that is not known to leave them alone.
func MayChangeRows(migrated []string, state string) bool {
	steps := DecodeSteps(migrated)
	isUpgrade := slices.ContainsFunc(steps, func(s LedgerStep) bool { return s.Action == ActionCorrect })
	return slices.ContainsFunc(steps, func(s LedgerStep) bool {
		switch s.Action {
		case ActionCorrect, ActionInPlace, ActionDeclared, ActionAcceptLoss, ActionRenameSource, ActionRetime:
			return false
		case ActionAccept: // an edit can rewrite the columns of an aggregate
			return !isUpgrade && s.Name == state
		case ActionRebuild, ActionBackfill, ActionDrop, ActionCopy, ActionRename:
			return s.Name == state
		}
		return true
	})
}

// WithoutInternals returns what the ledger entry of a migration in SQL lists, without the steps that concern only
// operators and companions. It returns all steps if no other remains.
func WithoutInternals(migrated []string) []string {
	steps := DecodeSteps(migrated)
	var names []string
	for i := range steps {
		steps[i].Feeds = ""
		names = append(names, steps[i].Name)
	}
	roles := plan.LedgerRoles(names)
	steps = slices.DeleteFunc(steps, func(s LedgerStep) bool { return s.isInternal(roles) })
	if len(steps) == 0 {
		return migrated
	}
	return EncodeSteps(steps)
}

// isInternal reports whether a step concerns an operator or a companion.
func (s LedgerStep) isInternal(roles plan.Roles) bool {
	switch {
	case s.Action == ActionCopy:
		return true
	case s.Action == ActionAlter, s.Action == ActionFetch, s.Action == ActionRenameSource, s.Action == ActionAccept && s.Kind != State:
		return false
	case roles.Is(plan.RoleCopies.Of(s.Name), plan.RoleCopies): // only views and tables have copies
		return false
	case s.Action == ActionBegin, s.Action == ActionKeep: // these are not recorded for companions
		return roles.IsOperator(s.Name)
	}
	return roles.IsOperator(s.Name) || roles.IsCompanion(s.Name)
}

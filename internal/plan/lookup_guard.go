package plan

import "github.com/tridentd/tridentd/batch"

// LookupGuard says when the rows of a Lookup must wait in their sources. The result of a lookup is never revised, so no
// row may get one that a failing row has changed.
type LookupGuard struct {
	// Upstream names the failure states of the operators before the looked-up state. While one has a row, any row of
	// that state may be wrong.
	Upstream []string
	// Own names the failure state of the looked-up state, if it has one. While that has a row, a key may be missing, but
	// the rows that a lookup finds are right.
	Own string
	// Streams names the sources of the rows that look the state up, and Tables those of the state. A source can be both.
	Streams, Tables []string
}

// CodeAfterLookup replaces batch.CodeBadRecord in the error for a row that fails after a Lookup with a Guard, where a
// correction of the looked-up row may help. Only a code survives the way from a cluster's slot. The executor restores
// the usual one, so users never see this.
const CodeAfterLookup batch.Code = "after_lookup"

// firstMisses is beyond the index of any exchange or persist.
const firstMisses = 1 << 30

// MissesOf returns the SentRows.To under which a Lookup with a LookupGuard.Own counts the keys that it has not found.
func MissesOf(exchange int) int { return firstMisses + exchange }

// CountsMisses reports whether s.To is a result of MissesOf.
func CountsMisses(s SentRows) bool { return s.To >= firstMisses }

// Guard returns the Guard of a Lookup, and nil for other kinds.
func (e *Exchange) Guard() *LookupGuard {
	if l, is := e.Kind.(*Lookup); is {
		return l.Guard
	}
	return nil
}

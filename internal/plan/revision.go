package plan

import "cmp"

// Revision orders the versions of a pipeline, so that an older one never replaces a newer one in a store.
//
// Users order versions by Number. A deployment tool cannot do that: its rollback starts an earlier version unchanged,
// with the number that it had. Such a tool names the versions instead, and says which one it wants whenever it starts
// a process. Of two versions with the same number, the one that it has wanted more recently is the newer one.
type Revision struct {
	// Number is the setting revision, or 0.
	Number int64 `json:"number,omitempty"`
	// Name is the deployment tool's name for the version. It is empty if no tool orders the versions.
	Name string `json:"name,omitempty"`
	// WantedAt is the last time at which the tool is known to have wanted the version, in milliseconds since 1970. It is
	// 0 if no such time is known.
	WantedAt int64 `json:"wanted_at,omitempty"`
}

// Compare returns -1 if r is older than other, and 1 if it is newer. It returns 0 if they are the same version, or if
// nothing orders them.
func (r Revision) Compare(other Revision) int {
	if r.Number != other.Number {
		return cmp.Compare(r.Number, other.Number)
	}
	if r.Name == "" || other.Name == "" || r.Name == other.Name {
		return 0
	}
	return cmp.Compare(r.WantedAt, other.WantedAt)
}

// Advance returns the revision that a store with the revision r has once the version next has written to it. The result
// is never older than r.
func (r Revision) Advance(next Revision) Revision {
	switch {
	case next.Number > r.Number:
		return next
	case next.Number < r.Number, next.Name == "", next.WantedAt < r.WantedAt:
		return r
	}
	return next
}

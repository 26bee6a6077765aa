package algebra

import "encoding/json"

// SinkKey says how the rows of a sink get a key if its query has none that a table can use. It is stored, because the
// table keeps those keys, and another release may derive others.
type SinkKey struct {
	Kind SinkKeyKind
	// Columns has positions among the results of the query.
	Columns []int `json:",omitempty"`
	// Optional says that the key was added only because an option asks for it.
	Optional bool `json:",omitempty"`
}

// SinkKeyKind is a way to give a key to the rows of a sink.
type SinkKeyKind string

const (
	// DigestKey adds the digest of the Columns. They identify a row, but may be null. A query with a single row needs none.
	DigestKey SinkKeyKind = "digest"
	// NumberedKey adds the digest of the whole row and of its number among the equal rows. Adding or removing one of
	// the equal rows changes only the row with the highest number.
	NumberedKey SinkKeyKind = "numbered"
	// CheckedKey takes the Columns, which the user says are a key. A row fails if they are not.
	CheckedKey SinkKeyKind = "checked"
)

// StoredSinkKey returns the SinkKey of an encoded plan, or nil.
func StoredSinkKey(text []byte) *SinkKey {
	var s struct{ Root struct{ SinkKey *SinkKey } }
	if json.Unmarshal(text, &s) != nil {
		return nil
	}
	return s.Root.SinkKey
}

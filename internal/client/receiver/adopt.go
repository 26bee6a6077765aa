package receiver

// Adoption gives a column the server's type in place of the declared one. A store keeps it as JSON.
type Adoption struct {
	Source string `json:"source"`
	Column string `json:"column"`
	// Type is the server's type, as sqltype.Type.Encode writes it.
	Type string `json:"type"`
	// Nullable lifts a declared NOT NULL.
	Nullable bool `json:"nullable,omitempty"`
	// Ordinary lifts a declared GENERATED ALWAYS AS, so that the column is replicated and not computed.
	Ordinary bool `json:"ordinary,omitempty"`
	// Declared is the type that the file had at the time, encoded like Type. A receiver leaves it empty.
	Declared string `json:"declared,omitempty"`
}

// AsOrdinary returns the adoption with which a source replicates the column.
func (g Generated) AsOrdinary(source string) Adoption {
	return Adoption{Source: source, Column: g.Name, Type: g.Type.Encode(), Ordinary: true}
}

// Adopter changes the types of a running pipeline. Its methods do not block, and are safe for concurrent use.
type Adopter interface {
	// Request replaces the adoptions that a source needs, and withdraws them if there are none. When they take effect, the
	// receiver is replaced by one with the new types. refusal says why the last attempt has failed, if it has.
	Request(source string, wanted []Adoption) (refusal error)
}

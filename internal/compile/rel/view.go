package rel

// View keeps the current rows of its inputs in its State, for people and programs to read. The state has exactly the
// columns Key and then Fields. If there are Fields, no two rows may have the same key. Otherwise a row may occur any
// number of times. No node reads its results.
type View struct {
	Shuffle
	// KeepsScales says that the last column holds the scales of the row's numbers. It is stored, but the state's schema
	// does not list it.
	KeepsScales bool `json:",omitempty"`
}

// Uses implements Node.
func (v *View) Uses() Uses {
	u := v.Exchange.Uses()
	u.Columns = append(u.Columns, IDs(v.Defines())...)
	return u
}

func (v *View) derive(d *Deriver) Properties { return d.results(&v.Exchange) }
func (*View) text(*printer) string           { return "" }

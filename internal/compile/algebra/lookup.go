package algebra

// Found says what a Lookup that is written with FOR SYSTEM_TIME finds. The values appear in stored plans.
type Found string

// For TableRow and TableVersion, the second input is a Table below any number of Projects, and the key is its primary
// key. The lookup reads the table's own state, so no rule may put another node there.
const (
	// TableRow is the current row of a table.
	TableRow Found = "table row"
	// TableVersion is the row that a table with a history had at the event time, which Order names.
	TableVersion Found = "table version"
	// ViewRow is the current row of any other input, whose rows the key must identify.
	ViewRow Found = "view row"
)

// FindsCurrentRow reports whether n is a Lookup that stores no row of its first input, and passes each on at once.
func (n *Node) FindsCurrentRow() bool { return n.Finds == TableRow || n.Finds == ViewRow }

// FindsInTable reports whether n is a Lookup that reads the state of a table.
func (n *Node) FindsInTable() bool { return n.Finds == TableRow || n.Finds == TableVersion }

// AsOf returns the column with the time for which a Lookup finds a version.
func (n *Node) AsOf() ID {
	if n.Finds == TableVersion {
		return n.Order[0].Column
	}
	return n.In[0].EventTime()
}

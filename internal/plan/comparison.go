package plan

// Comparison finds the rows in which the stored table of a Received source differs from the database's, in bounded
// memory.
type Comparison interface {
	// Add takes the next record of the database's table. The first is a load.
	Add(record []byte) error
	// Compare is called once, after the last Add. It passes each difference to yield, and returns the number of rows that
	// are equal. A difference is valid only during the call.
	Compare(stored ShardScanner, yield func(RowDifference) error) (equal int64, _ error)
}

// ShardScanner passes the stored rows of one shard to yield, in the order of their keys.
type ShardScanner func(shard int, yield func(key, row []byte) error) error

// RowDifference is a row that only the store or only the database has, or that they have with different values.
type RowDifference struct {
	InStore, InDatabase bool
	// Repair is the record that makes the stored row equal to the database's.
	Repair []byte
	// Describe returns the row's name and the values that differ, for people.
	Describe func() (row, values string)
}

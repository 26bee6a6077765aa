package pebblestate

// storedState is a state as Pebble holds it.
type storedState struct {
	db    *DB
	name  string
	table *table
}

// Bytes estimates its size on disk.
func (s storedState) Bytes() int64 {
	size, _ := s.db.sizeOnDisk(s.table.prefix) // reads and writes report a failure of the database
	return size.Bytes
}

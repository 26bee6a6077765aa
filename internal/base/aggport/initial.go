package aggport

// Initial is a user's aggregation that may have a result before its first value.
type Initial interface {
	// InitialCells returns the cells of that result, or nil if there is none.
	InitialCells() ([]byte, error)
}

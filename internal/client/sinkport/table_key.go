package sinkport

// TableKey is embedded in a built-in target whose records are rows that replace each other by some of their fields. Like
// Port, it adds nothing to the API.
type TableKey struct{ columns []string }

// NewTableKey returns the key with the given columns.
func NewTableKey(columns []string) TableKey { return TableKey{columns} }

func (k TableKey) keyColumns() []string { return k.columns }

// TableKeyOf returns the columns of a target's TableKey, or nil if it has none.
func TableKeyOf(target any) []string {
	if k, ok := target.(interface{ keyColumns() []string }); ok {
		return k.keyColumns()
	}
	return nil
}

package sinkport

import "context"

// KeyScanner is a Log that can read the keys of all its records.
type KeyScanner interface {
	Log
	// ScanKeys calls found for each committed record with a key, in the default topic of a claimed sink and in topics.
	// The records of a partition come in order.
	ScanKeys(ctx context.Context, topics []string, found func(key LogKey, isTombstone bool)) error
}

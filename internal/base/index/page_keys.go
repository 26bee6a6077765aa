package index

import "github.com/tridentd/tridentd/state"

// PagePart is the part of an operator's ordered index that holds its pages. Unlike the other parts, it is read by key.
const PagePart = 254

// IsPageKey reports whether a key of a state is in PagePart.
func IsPageKey(key []byte) bool {
	const partOffset = 3 // after the mark and the shard
	return state.IsIndexKey(key) && key[partOffset] == PagePart
}

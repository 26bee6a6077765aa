// Package paging stores the keys of a plan.Pageable that have a timer, many to a row. A key with a row and a timer of
// its own costs the store two reads, two writes and two deletions. A page of such keys is written once and deleted
// once, and its shard has one timer for all of them. docs/adr/0067-keys-that-expire-are-stored-in-pages.md has the
// reasons for the design.
//
// An index in memory maps the hash of each key to its page, so a new key needs no read. It is derived from the stored
// rows. Each batch checks it against the stamp in the shard's head, which it reads like any other row.
//
// The package never calls an operator, and what it writes depends only on the stored rows, the batch and the Config.
//
// Invariant: a key has at most one of a row, a live entry in a page, and an entry in the tail
// (TestPagesEqualPlainRows).
//
// # Stored layout
//
// The rows are part 254 of the shard's ordered index (see package index), in the operator's own state.
//
//	row    key after the part   value
//	head   none                 u64 stamp, uvarint next page number, uvarint live entries in pages, uvarint pages,
//	                            uvarint ordinary rows, nullable key from which they are not counted yet, varint timer,
//	                            and the tail
//	mask   u64 page number, 0   u64 with a bit for each live entry. Without a mask, all entries are live
//	page   u64 page number, 1   up to 64 entries
//
// An entry is a varint timer, as the difference from that of the previous entry, bytes key and bytes value. A page
// never changes. The tail has the newest entries, until there are enough for a page. The head's timer is the earliest
// of all live entries, and has a row in _timers under the head's key. An entry whose key begins like that of a head is a
// placeholder for a key that a migration has deleted.
//
// A shard has a head unless it is empty, or no batch has been able to add to its pages.
//
// # Runs
//
// Semantics versions 2 to 8 packed some keys into runs. The first batch that visits a shard moves them out.
//
// The key of a shard's directory is a null for each key column, "runs", and the least number that puts it in that
// shard. It has the shard's timer. For each run it lists uvarint number, uvarint age, varint first timer, and bytes: 4
// for each entry, little endian, in which bit 0 says that the entry is live. The key of a run is that of its directory
// and its number. An entry is varint timer, bytes key and bytes value.
package paging

// Package join matches the rows of two streams by key. [Interval] matches rows whose event times are close, and forgets
// them as the watermark passes. [Unbounded] has no time bound and takes retractions. It can read one side from a
// [SharedIndex], together with other joins.
//
// # Stored layout
//
// Below, "bytes" has its length in front.
//
// An Unbounded keeps the rows of side 0 and side 1 in parts 0 and 1 of its index (package index). A row that can be
// retracted is byte 0 and its fields, with the number of its copies as the weight. The others are in chunks: byte 1, the
// batch's time and txid in 8 bytes each, the number of the chunk within the batch and a checksum in 4 bytes each, all big
// endian. The value of a chunk is a sequence of bytes fields. With a condition, parts 2 and 3 have the fields of each
// row that can be a result alone, with the number of its pairs as the weight. Only with a TTL or a horizon does a key have a value:
// the varint time of its next expiry.
//
// With a [Range], all rows are counted, and their fields are enclosed. Before them are the byte of the length class, the
// low end and, unless both ends are equal, bytes high end. After them is the uvarint length of the low end, reversed.
//
// A SharedIndex has only part 0. A row is the uvarint mask of the joins that take it, the uvarint number of leading bytes
// that the table's key has in common with the join's, and the rest of the table's key. Its value is the fields, of which
// those are null that no join in the mask reads.
//
// A value of an Interval is the key's rows by time. Each is a byte (bit 0: side, bit 1: matched), varint time and bytes
// row. Semantics version 2 adds maps and segments, which are further rows of the operator's own state. The runtime
// packs the keys of a join that emits unmatched rows into runs (internal/op/README.md).
//
// When a value of over 16 KiB changes, it becomes byte 5, varint timer, varint unmatched rows, varint bound of their
// deadlines, uvarint last serial number, and bytes opstate.Map of each side. That maps time and serial number to the
// byte and the row.
//
// After an edit to shorter bounds, the value of a key whose unmatched rows are overdue begins with byte 6 and a varint
// watermark, until the next batch emits them.
//
// A segment holds rows that one batch brings to one side of a shard of an inner join, up to about 1 MiB, of keys with
// at most 256 KiB in the batch. It is deleted when its last row expires. A batch with 8 rows or more in the shard
// writes segments if the join's bound is within 32 times its advance of the watermark, and the shard has room (128
// segments; 4 before there is a watermark). Earlier releases also let small batches extend a segment.
//
// The keys of segments are a null for each key column, "segments" and a number. Of those that fall in a shard, the
// first is its directory, which has the only timer. Each following pair is a slot: the index and the entries of one
// segment.
//
//   - Directory: for each segment, byte slot, byte side, varint first time, varint last time.
//   - Index: a hash table with linear probing. A bucket is 8 bytes, little endian: the upper half of the key's xxHash64
//     with bit 0 set, above the offset of its entry. An empty bucket is 0.
//   - Entries: for each batch and key, bytes key; for each row, the nullable row and its time as 8 bytes, little
//     endian; then 0.
package join

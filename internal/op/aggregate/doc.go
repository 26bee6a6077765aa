// Package aggregate builds the exchanges of aggregates that keep a state. A [Persistent] merges partial results, with
// or without windows. A [Retracting] also takes rows back. [Seen] is the filter in front of count_distinct.
//
// # Stored layout
//
// The results of every aggregate are cells (package aggcell). Sessions and count windows have a further state: see package
// keyedwindow.
//
// A Retracting keeps its groups in the state that has plan.RoleGroups. With a TTL, a value begins with three
// varints: the expiry, and the time and txid of the batch that created the group. Then come uvarint number of rows, and
// each accumulator (package accum) with its length. The number of an accumulator's map is its position. With windows,
// the varint time at which the group is dropped precedes all that. With a TTL in event time and append-only rows, a
// value is the ttl.Periods of the key and the fields of type periodAggregate: a bool, a varint, the group base with its
// length, and the group later if it is in use. These groups have no TTL.
//
// With sessions, a value is the fields of sessionsHead and the maps of type sessions, each with its length. With count
// windows, it is the varint number of rows and the map of their places.
//
// A value of Seen is the varint end of the window, if there is one, and the bucket. That is a list of entries by offset
// or, once that is no larger, a bitmap with a bit for each offset and function, in this order.
package aggregate

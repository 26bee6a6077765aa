// Package keyedwindow holds the operators for windows whose bounds depend on the rows of each key: [Session] and
// [Count]. Each takes one delta for each row and emits a [Row] when a window changes or closes.
//
// # Stored layout
//
// The results of all windows, open and closed, are rows of the operator's output, whose keys begin with the window's
// start and end. With Session.HidesOpen, only closed sessions have rows. The operator's own state, which has
// plan.RoleOpen, has a value for each key. A list is a uvarint count and the elements. The content of a window is its
// cells or a reference to chunks (package longlist), with its length.
//
//   - Session: a list of open sessions (varint start, varint end, content), then a list of retained closed ones,
//     ordered by end (varint start, varint end). From semantics version 2, a key with over 256 closed sessions lists
//     only the first, and ends with an opstate.Map, with its length. The keys of the map are end and start, and its
//     index is in the operator's own state. From semantics version 8, a key that gets over 256 open sessions lists
//     none until all have closed. The lists are then directly followed by a zero byte and the fields of
//     indexedSessions. Their map has the end of each session as a key, and its start and content as the value. From
//     semantics version 10, the bytes 0x81 0x00 precede all that if none of the open sessions has a row.
//     With an allowed lateness, the bytes 0x82 0x00 and the varint Timings.NextEnd come first, if there is such an end.
//     From semantics version 11, the bytes 0x83 0x00 and the varint Session.closedUntil can precede even those.
//   - Count: varint number of rows so far, a list of open windows (varint start, content), and a list of runs of closed
//     ones (varint first start, varint start after the last, varint batch time at which they expire). While a window
//     has chunks, the varint window size follows.
package keyedwindow

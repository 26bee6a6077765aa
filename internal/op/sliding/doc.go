// Package sliding makes the cost of a row independent of the number of sliding windows that hold it.
//
// The windows of a row are consecutive, so a [Span] of their numbers describes them. Two operators work on spans:
//
//   - The one of [NewExchange] holds the open windows of an aggregate whose readers see only closed ones. It passes each
//     window to the aggregate's state in the batch that closes it. Tasks feed it through a [Sender].
//   - The one of [Distinct.Exchange] remembers the windows in which count_distinct has counted each value.
//
// # Stored layout
//
// A partial result is cells (package aggcell). A window's number in a key is encoded by opstate.AppendTime.
//
// The state with plan.RoleSlides has a value for each group. It holds the varint time of the timer, the varint number of
// the next window, and then four fields with their lengths: the running partial result, the running counts of distinct
// values, the opstate.Map of the spans that have not begun, and the map of the remainders. Part 1 of its index has the
// remainders that wait for their block. Each of these rows is keyed by the first window of that block, the inverted end
// of its span, and the start of its span.
//
// The state with plan.RoleSpans has a value for each group and distinct value. It holds the varint time of the timer,
// and for each function a uvarint number of spans, each of which is its varint start and its uvarint length.
package sliding

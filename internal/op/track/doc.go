// Package track keeps the outcomes of conditions on a moving value up to date. That value is the batch timestamp, as in
// at > now() - interval '1 hour', or the row of a subquery, as in price > (SELECT avg(price) FROM ...). A result is an
// input row with the outcome of each condition, and it is replaced when an outcome changes. A later step filters or
// computes with the outcomes, and raises their failures.
//
// Most conditions compare a value of the row with a bound. Their rows are ordered by that value, so a move of the bound
// reads only the rows between its old and its new position. For the clock, one timer waits until the bound reaches
// the nearest row. If a condition has no such form, as in now() - ttl < at, each row has a timer of its own. Such
// an operator also tracks values that are not conditions, such as current_date: see sqlfunc.EncodeOutcome.
//
// The clock never goes back. An append-only row is therefore forgotten once its outcomes can no longer change. Once a
// required condition can no longer hold, its result is deleted too. A failure that the row has caused in another
// condition would otherwise stay for ever.
//
// # Stored layout
//
// Below, "bytes" has its length in front. A cell is a value in the key encoding, or byte 0xfe and a failure as a
// key. A failure is its message, which Settings.KeepsCodes prefixes with byte 1 and the five characters of the SQLSTATE.
// A retraction computes the failure again to find its row, so neither may change for a stored plan.
//
// A row is its side in one byte, its cells as bytes, each of which is bytes again, and its fields.
//
// With ordered rows, part i of the index has the cell that condition i compares, followed by the row, with the number
// of copies as the weight. Rows that follow the clock are spread over 16 keys. The value of a key is the varint timer,
// the cells that it waits for as bytes, the varint sum of the weights, and for each condition three times bytes: the
// cell of the bound, and the first and the end of the cells whose outcomes may still change.
//
// With a timer for each row, the key is a digest of the row. The value is the varint timer, the varint number of
// copies, the outcomes as bytes, and the row as bytes.
package track

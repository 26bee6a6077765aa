// Package verify compares a computed batch with what it should be, and says where the two first differ.
//
// [Twice] compares it with a second computation, to find functions that are not deterministic. [Entry], [Kept] and
// [Rejected] compare it with what the store has recorded, for replays.
package verify

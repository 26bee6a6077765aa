// Package redisstate copies a state's rows to a Redis hash for other programs to read. The hash always equals the state
// at a committed batch. A batch's changes are staged on the server, and a script then applies them together with the
// progress.
//
// All keys of a state are in one cluster slot.
package redisstate

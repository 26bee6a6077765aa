// Package lifecycle decides what a change or a fault does to the tables, views and sinks of a run. Its machines do no
// I/O, and have no clock or lock. They start from what the store has. Their callers report events and carry out the result.
//
// A view or a database's table is suspended, an added table is paused, a sink is held, and batches are blocked.
package lifecycle

// Package server is a client of a running pipeline. [Dial] connects through the socket in its data directory, and
// [Connect] over HTTP. docs/reference/http.md describes the routes behind the methods of [Client].
//
// Most types here are aliases, whose comments list their members. For the type and meaning of each member, run
// go doc github.com/tridentd/tridentd/internal/server TYPE.
//
// To serve a pipeline, use package cli, daemon or admin.
package server

import (
	"crypto/tls"

	"github.com/tridentd/tridentd/internal/server"
)

// Client talks to a daemon. It is safe for concurrent use, and must be closed.
// Methods: Call, Catalog, Checkpoint, CheckpointPlaced, Close, CompareTables, CreateSavepoint, DeadLetters,
// DeleteKeys, Diff, DiskUsage, Explain, Findings, Ledger, Offsets, Operators, Pause, Positions, Queries, Query,
// Reclaim, Reload, Resume, Resync, SQL, Savepoints, States, Status, Stop, Wait, Waits.
type Client = server.Client

var (
	// ErrNotRunning means that no daemon is using a data directory, or answers at an address.
	ErrNotRunning = server.ErrNotRunning
	// ErrNotFound matches, with errors.Is, the error for a state that does not exist.
	ErrNotFound = server.ErrNotFound
)

// Dial connects to the daemon that uses dir, the data directory of one pipeline. The error wraps ErrNotRunning if there
// is none, even if a crash left a socket behind.
func Dial(dir string) (*Client, error) { return server.Dial(dir) }

// Connect returns a client of the daemon at an http or https URL. It does no I/O. token may be empty, and config nil.
func Connect(address, token string, config *tls.Config) (*Client, error) {
	return server.Connect(address, token, config)
}

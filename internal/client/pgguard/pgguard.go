// Package pgguard holds the SQL of the guard, an event trigger that gives REPLICA IDENTITY FULL to a published table that
// has lost its identity. It needs no driver, so every program's command line can print it.
package pgguard

import _ "embed" // for Script

// Script installs the guard in one transaction.
//
//go:embed guard.sql
var Script string

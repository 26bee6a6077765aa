//go:build realsql

package compat

import (
	"testing"

	"github.com/tridentd/tridentd/internal/test/testenv"
)

// dumpFile, in a fixture's archive, holds the statements that recreate its PostgreSQL database.
const dumpFile = "postgres.sql"

// useDatabase points the test and the programs that it starts to a new database, and runs the statements there.
func useDatabase(t *testing.T, statements []byte) {
	t.Helper()
	t.Setenv(databaseVar, testenv.Postgres(t).Database(t))
	execPostgres(t, string(statements))
}

// The journal fixture has no data directory: its store exists only in the database.
func TestPostgresDatabasesOfTheRelease(t *testing.T) {
	for _, name := range fixtures(t, postgresPrefix) {
		t.Run(name, func(t *testing.T) {
			w := unpack(t, name)
			useDatabase(t, readFile(t, w.root, dumpFile))
			w.checkStored()
			w.checkResumes()
		})
	}
}

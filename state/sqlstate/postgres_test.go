//go:build realsql

package sqlstate

import (
	"testing"

	"github.com/tridentd/tridentd/internal/test/testenv"
)

func server(t *testing.T) place {
	return place{t, Postgres(testenv.PostgresWithoutSlots(t).Database(t))}
}

func TestChangedTablePostgres(t *testing.T) {
	changed(t, server, map[string]string{
		"CREATE TABLE suite (window_start timestamptz, name text, PRIMARY KEY (window_start, name))":                 "no column n",
		"CREATE TABLE suite (window_start timestamp, name text, n bigint, PRIMARY KEY (window_start, name))":         "timestamp without time zone",
		"CREATE TABLE suite (window_start timestamptz, name text, n numeric(5,2), PRIMARY KEY (window_start, name))": "numeric(5,2)",
		"CREATE TABLE suite (window_start timestamptz, name text, n bigint, UNIQUE (window_start, name))":            "may be null",
		"CREATE TABLE suite (window_start timestamptz, name character(3), n int, PRIMARY KEY (window_start, name))":  "character(3)",
	})
}

func TestRefillKeepsEndedSessionsPostgres(t *testing.T) { refillKeepsEndedSessions(t, server(t)) }

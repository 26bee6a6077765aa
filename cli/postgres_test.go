//go:build realsql

package cli_test

import (
	"testing"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/txstate/pgjournal"
)

// Every command starts with an empty data directory, so it sees only what the earlier ones wrote to PostgreSQL.
func TestOperatorCommandsWithPostgres(t *testing.T) {
	t.Parallel()
	ledger := engine.Ledger{In: pgjournal.New(testenv.Postgres(t).Database(t))}
	p := fromFiles(t, engine.WithLedger(ledger), engine.WithSavepoints(engine.Savepoints{To: t.TempDir()}))
	p.data = t.TempDir
	p.operate()
}

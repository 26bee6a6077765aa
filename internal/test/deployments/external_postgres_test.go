//go:build realsql

package deployments

import (
	"database/sql"
	"testing"

	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/state/sqlstate"
)

func TestExternalStateInPostgres(t *testing.T) {
	server := testenv.Postgres(t)
	open := func(t *testing.T) *database {
		url := server.Database(t)
		db, err := sql.Open("pgx", url)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { db.Close() })
		return &database{t: t, db: db, store: sqlstate.Postgres(url).Table("accounts")}
	}
	t.Run("missing column", func(t *testing.T) { testMissingColumn(t, open(t)) })
	t.Run("alterable table", func(t *testing.T) { testAlterableTable(t, open(t)) })
}

//go:build realsql

package sqldiff

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/runtime/query"
)

// An aggregate of floats fails where it does in PostgreSQL, and takes infinite values where PostgreSQL does.
func TestFloatOverflow(t *testing.T) {
	t.Parallel()
	pg, pl := newOracle(t), compile(t, pipelineFile([]view{{name: "v", query: "SELECT id FROM a"}}))
	db, err := scripted.OpenMemory(t.Context(), pl)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	run := query.NewSQL(query.NewAnswers(pl), query.SQLOptions{}).Answer
	const overflow = "value out of range: overflow"
	failures := 0
	for _, values := range []string{"1e308 1.5e308", "-1.7e308 -1e308 NULL", "Infinity 1", "Infinity -Infinity", "NaN 1", "1e308", "1 3"} {
		rows := "('" + strings.ReplaceAll(values, " ", "'::float8), ('") + "'::float8)"
		rows = strings.ReplaceAll(rows, "'NULL'", "NULL")
		for _, call := range []string{
			"sum(x)", "sum(DISTINCT x)", "avg(x)", "avg(DISTINCT x)", "variance(x)", "var_pop(x)", "stddev(x)", "stddev_pop(x)",
			"sum(x) FILTER (WHERE x <> 'Infinity')", "sum(x) OVER ()", "avg(x) OVER (ORDER BY x ROWS 1 PRECEDING)",
		} {
			text := fmt.Sprintf("SELECT (%s)::text AS r FROM (VALUES %s) v(x) ORDER BY 1 LIMIT 5000", call, rows)
			var want string
			wantErr := pg.QueryRow(t.Context(), "SELECT json_agg(json_build_array(r))::jsonb::text FROM ("+text+") q").Scan(&want)
			got := &canonicalRows{t: t}
			err := run(t.Context(), query.SQLRequest{Text: text, Snapshot: db.Snapshot, Timeout: time.Minute}, got)
			if wantErr != nil {
				failures++
				refusal, _ := errors.AsType[*pgconn.PgError](wantErr)
				sameCode := refusal != nil && refusal.Code == string(pgerror.CodeOf(err))
				if !sameCode || !strings.Contains(wantErr.Error(), overflow) || !strings.Contains(fmt.Sprint(err), overflow) {
					t.Errorf("%s: got %v, %v; PostgreSQL: %v", text, got.rows, err, wantErr)
				}
			} else if err != nil || "["+strings.Join(got.rows, ", ")+"]" != want {
				t.Errorf("%s: got %v, %v; PostgreSQL: %s", text, got.rows, err, want)
			}
		}
	}
	if failures == 0 {
		t.Error("no aggregate overflows")
	}
}

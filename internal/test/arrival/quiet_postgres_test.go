//go:build realsql

package arrival

import (
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/tridentd/tridentd/connect/postgres"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/runtime/catchup"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

// The ping that cancels a timer follows more log than a slow connection delivers within catchup.Patience.
func TestPostgresTimersWaitForAReceiverThatIsBehind(t *testing.T) {
	if !testenv.Full() {
		t.Skipf("it takes a minute; set %s=1", testenv.FullVar)
	}
	t.Parallel()
	server := testenv.Postgres(t)
	url := server.Database(t)
	proxy := testenv.NewProxy(t, server.Addr(t))
	conn := must(pgx.Connect(t.Context(), url))
	defer func() { must(0, conn.Close(t.Context())) }()
	run := func(statements string) { must(conn.Exec(t.Context(), statements)) }
	run(`CREATE TABLE pings (id bigserial PRIMARY KEY, device text NOT NULL, padding text NOT NULL DEFAULT '');
		INSERT INTO pings (device) VALUES ('healthy'), ('broken')`)

	type row struct {
		ID              int64
		Device, Padding string
	}
	var out alerts
	declare := func(timeout time.Duration) *engine.Pipeline {
		p := engine.New("quiet")
		source := postgres.Database{URL: testenv.Through(t, url, proxy)}.Table("pings")
		rows := engine.NewValues(engine.FromTable(engine.Replicate[int64, row](p, "pings", source, "id")))
		pings := engine.Map(rows, func(r row) ping { return ping{Device: r.Device} })
		engine.To(silentInBatchTime(pings, timeout), "alerts", &out)
		return p
	}
	s := &service{t: t, dir: t.TempDir(), pipeline: func() *engine.Pipeline { return declare(time.Hour) }}
	must(0, engine.Run(t.Context(), declare(catchup.Patience), engine.Options{DataDir: s.dir, UntilCaughtUp: true}))

	for range 50 {
		run(`INSERT INTO pings (device, padding) SELECT 'busy', repeat('x', 65536) FROM generate_series(1, 10)`)
	}
	run(`INSERT INTO pings (device) VALUES ('healthy')`)
	proxy.Delay(100 * time.Millisecond) // for each 64 KiB
	s.start()
	defer s.stop()
	await(t, "an alert", func() bool { return len(out.devices(t)) > 0 })
	expect(t, "alerts", out.devices(t), []string{"broken"})
	expect(t, "warning", s.warnsOfTimers(), false)
}

//go:build realsql

package sqlstate

import (
	"fmt"
	"testing"
	"time"

	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/sink/sinktest"
)

// slowPlace is a database of PostgreSQL that implements sinktest.Slow.
type slowPlace struct{ place }

func (p slowPlace) SlowDown(perRow time.Duration) error {
	const rowsPerSleep = 50 // a short sleep would take much longer than requested
	p.exec(fmt.Sprintf(`CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql AS
'BEGIN IF NEW.n %% %d = 0 THEN PERFORM pg_sleep(%f); END IF; RETURN NEW; END';
CREATE TRIGGER slow BEFORE INSERT ON suite FOR EACH ROW EXECUTE FUNCTION slow()`,
		rowsPerSleep, (rowsPerSleep * perRow).Seconds()))
	return nil
}

// slowChecks returns the checks for a slowPlace.
func slowChecks() []sinktest.Option {
	rows, perRow := 5000, 50*time.Microsecond
	if testenv.Full() {
		rows, perRow = 60_000, time.Millisecond
	}
	return []sinktest.Option{sinktest.Backlog(rows, perRow), sinktest.LargeBatch(rows, perRow)}
}

func TestConformancePostgres(t *testing.T) {
	t.Parallel()
	sinktest.RunTablesWith(t, func(t *testing.T) sinktest.Tables { return slowPlace{server(t)} }, slowChecks()...)
}

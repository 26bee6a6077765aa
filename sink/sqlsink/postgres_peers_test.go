//go:build realsql

package sqlsink

import (
	"errors"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/sink"
)

// pair returns claimed sinks of one pipeline for two tables with a column id. They commit in this order.
func pair(t *testing.T, p place, firstTable, secondTable string) (first, second *Sink) {
	first, second = p.sink(t, firstTable, nil, "id"), p.sink(t, secondTable, nil, "id")
	first.cfg.Sink, second.cfg.Sink = firstTable, secondTable
	first.CommitsBetween(nil, []sink.Sink{second})
	second.CommitsBetween([]sink.Sink{first}, nil)
	for _, s := range []*Sink{first, second} {
		_, err := s.Claim(t.Context(), 1)
		must(t, err)
	}
	return first, second
}

// followRemedy expects a configuration error for a valid row, runs the statement of its remedy and claims the sink again.
func followRemedy(t *testing.T, p place, s *Sink, value string) {
	t.Helper()
	refused, err := s.Screen(t.Context(), output(1, value), 10)
	e, ok := errors.AsType[*batch.Error](err)
	if !ok || e.Code != batch.CodeConfiguration || e.Kind != batch.Permanent {
		t.Fatalf("refused %v, error %v", refused, err)
	}
	statement, _, _ := strings.Cut(strings.TrimPrefix(e.Remedy, "run: "), ";")
	p.exec(t, statement)
	_, err = s.Claim(t.Context(), 1)
	must(t, err)
}

func TestImmediateKeyBetweenSinksIsAConfigurationError(t *testing.T) {
	p := server(t)
	p.exec(t, `CREATE SCHEMA shop; CREATE TABLE shop.orders (id integer PRIMARY KEY);
CREATE TABLE payments (id integer REFERENCES shop.orders)`)
	orders, payments := pair(t, p, "shop.orders", "payments")
	followRemedy(t, p, payments, `{"id":1}`)

	must(t, orders.Prepare(t.Context(), output(1, `{"id":1}`)))
	must(t, payments.Prepare(t.Context(), output(1, `{"id":1}`)))
	must(t, orders.Commit(t.Context()))
	must(t, payments.Commit(t.Context()))
	expectRefusals(t, payments, offer{`{"id":1}`, ""}, offer{`{"id":2}`, "column id: "})
	p.expect(t, "SELECT id FROM payments", "1 1")
}

func TestKeyToALaterSinkIsAConfigurationError(t *testing.T) {
	p := server(t)
	p.exec(t, "CREATE TABLE orders (id integer PRIMARY KEY); CREATE TABLE items (id integer REFERENCES orders INITIALLY DEFERRED)")
	items, _ := pair(t, p, "items", "orders")
	followRemedy(t, p, items, `{"id":1}`)
	expectRefusals(t, items, offer{`{"id":1}`, ""})
}

func TestDeferredTriggerWaitsOnlyIfItReadsAnotherSinksTable(t *testing.T) {
	p := server(t)
	p.exec(t, `CREATE TABLE orders (id integer PRIMARY KEY); CREATE TABLE payments (id integer);
CREATE VIEW known AS SELECT id FROM orders;
CREATE FUNCTION ordered() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
	IF NEW.id < 0 THEN RAISE 'negative'; END IF;
	IF NOT EXISTS (SELECT FROM known WHERE id = NEW.id) THEN RAISE 'no order'; END IF; RETURN NULL; END $$;
CREATE CONSTRAINT TRIGGER ordered AFTER INSERT ON payments INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION ordered()`)
	orders, payments := pair(t, p, "orders", "payments")
	must(t, orders.Prepare(t.Context(), output(1, `{"id":1}`)))
	if refused, err := payments.Screen(t.Context(), output(1, `{"id":-1}`), 10); err != nil || len(refused) != 1 {
		t.Fatalf("without a read: %v, %v", refused, err)
	}
	must(t, payments.Prepare(t.Context(), output(1, `{"id":1}`)))
	must(t, orders.Commit(t.Context()))
	must(t, payments.Commit(t.Context()))

	must(t, orders.Prepare(t.Context(), output(2, `{"id":2}`)))
	must(t, payments.Prepare(t.Context(), output(2, `{"id":2}`, `{"id":3}`)))
	must(t, orders.Commit(t.Context()))
	if err := payments.Commit(t.Context()); err == nil || batch.KindOf(err) != batch.Transient {
		t.Fatalf("an orphan: %v", err)
	}
	_, err := payments.Claim(t.Context(), 1)
	must(t, err)
	expectRefusals(t, payments, offer{`{"id":2}`, ""}, offer{`{"id":3}`, "no order"})
	p.expect(t, "SELECT id FROM payments ORDER BY id", "1 2")
}

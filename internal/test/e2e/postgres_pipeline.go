//go:build realsql

package e2e

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/daemon"
)

// Declare writes the pipeline. Each of tables is a name with its columns. statements follow them, such as settings and
// sinks. views has names and queries in turn.
func (r *Replicated) Declare(statements string, tables []string, views ...string) {
	r.T.Helper()
	var text strings.Builder
	fmt.Fprintf(&text, "SET connections.postgres.url = '%s';\n", r.PipelineURL)
	for _, table := range tables {
		fmt.Fprintf(&text, "CREATE TABLE %s WITH (connector = 'postgres');\n", table)
	}
	fmt.Fprintln(&text, statements)
	r.Views = map[string]string{}
	for pair := range slices.Chunk(views, 2) {
		r.Views[pair[0]] = pair[1]
		fmt.Fprintf(&text, "CREATE MATERIALIZED VIEW %s AS %s;\n", pair[0], pair[1])
	}
	r.Put("shop.sql", text.String())
}

// Settings for Declare.
const (
	CheckOften  = "SET connections.postgres.check_every = '50ms';"
	CheckNever  = "SET connections.postgres.check_every = '1h';"
	ResyncOnGap = "SET connections.postgres.on_gap = 'resync';"
)

// StoreUsed is the setting that stores only what the pipeline uses.
const StoreUsed = "SET connections.postgres.store = 'used';"

// WithJournal returns the settings of a pipeline that has standbys.
func (r *Replicated) WithJournal(lease string) string {
	return fmt.Sprintf("SET ledger.postgres.url = '%s'; SET ledger.postgres.lease = '%s'; SET migration.auto = true;", r.URL, lease)
}

// AddView appends a view to the pipeline.
func (r *Replicated) AddView(name, query string) {
	r.T.Helper()
	text, err := os.ReadFile(r.File)
	if err != nil {
		r.T.Fatal(err)
	}
	r.Views[name] = query
	r.Put("shop.sql", string(text)+"CREATE MATERIALIZED VIEW "+name+" AS "+query+";\n")
}

// ReplaceInFile replaces the first occurrence of a text in the pipeline's file.
func (r *Replicated) ReplaceInFile(old, replacement string) {
	r.T.Helper()
	text, err := os.ReadFile(r.File)
	if err != nil {
		r.T.Fatal(err)
	}
	r.Tells(string(text), old)
	r.Put("shop.sql", strings.Replace(string(text), old, replacement, 1))
}

// TryInit runs init with the pipeline's URL, and returns its exit code and its messages.
func (r *Replicated) TryInit(flags ...string) (code int, messages string) {
	var out LockedBuffer
	code = daemon.Execute(r.T.Context(), append([]string{"init", "--sql", r.PipelineURL, "--output", r.File}, flags...), &out, &out)
	return code, out.String()
}

// Initialize lets init write the pipeline, and returns its text and the messages. It then puts the URL into the file,
// because tests that run in parallel cannot have different variables.
func (r *Replicated) Initialize(flags ...string) (text, messages string) {
	r.T.Helper()
	_ = os.Remove(r.File) // there is none the first time
	code, messages := r.TryInit(flags...)
	written, err := os.ReadFile(r.File)
	if code != 0 || err != nil {
		r.T.Fatalf("init: exit %d, %v\n%s", code, err, messages)
	}
	r.Put("shop.sql", strings.Replace(string(written), "${DATABASE_URL}", r.PipelineURL, 1))
	r.Views = map[string]string{}
	return string(written), messages
}

// Examined runs doctor, which must end with the code, and returns its findings.
func (r *Replicated) Examined(want int, texts ...string) string {
	r.T.Helper()
	code, out, errs := r.Command("doctor", "--timeout", Patience.String())
	if code != want {
		r.T.Fatalf("doctor: exit %d, want %d\n%s%s", code, want, out, errs)
	}
	r.Tells(out, texts...)
	return out
}

// AwaitStatus waits until the command status prints a text.
func (r *Replicated) AwaitStatus(text string) {
	r.T.Helper()
	r.Until("status says: "+text, func() bool {
		_, out, _ := r.Command("status")
		return strings.Contains(out, text)
	})
}

// StartReplica starts the file as it is now, on an empty directory.
func (r *Replicated) StartReplica() *Pod {
	r.T.Helper()
	return r.Replica().Holding("--standby", AnyPostgresPort)
}

// The table, its rows and the view with which most tests begin.
const (
	OrdersTable       = "orders (id int PRIMARY KEY, customer text, amount int)"
	CreateShop        = "CREATE TABLE " + OrdersTable + "; INSERT INTO orders SELECT i, 'c' || i % 3, i FROM generate_series(1, 30) i"
	RevenueByCustomer = "SELECT customer, count(*) AS n, sum(amount) AS total FROM orders GROUP BY customer"
)

// A second table for CreateShop, with a view and a transaction that span both.
const (
	PaymentsTable = "payments (id int PRIMARY KEY)"
	// orphans is empty in each state of the database, but not if payments is newer than orders.
	OrphansView = "SELECT id FROM payments WHERE id NOT IN (SELECT id FROM orders)"
	PaidOrder   = "INSERT INTO orders VALUES (%[1]d, 'new', 1); INSERT INTO payments VALUES (%[1]d)"
)

// DeclareShop declares the table of CreateShop, and a view.
func (r *Replicated) DeclareShop(settings string) {
	r.T.Helper()
	r.Declare(settings, []string{OrdersTable}, "revenue", RevenueByCustomer)
}

// LoadedShop returns a stopped pipeline that has loaded the table of CreateShop.
func LoadedShop(t *testing.T, settings string) *Replicated {
	t.Helper()
	r := NewReplicated(t, CreateShop)
	r.DeclareShop(settings)
	r.CatchesUp()
	return r
}

package losses

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/daemon"
)

const tables = `
CREATE TABLE orders (id int, customer text, amount int, fee int, least int, at timestamptz)
	WITH (connector = 'file', paths = 'orders-*.jsonl', format = 'json', event_time = 'at', lateness = '0s');
CREATE TABLE customers (name text PRIMARY KEY, region text)
	WITH (connector = 'file', paths = 'customers-*.jsonl', format = 'json');
`

// fileShop is a pipeline over those tables.
type fileShop struct {
	t           *testing.T
	dir         string
	text        string
	files, sold int
	least       int // the column least of the next orders
}

type sale struct {
	customer     string
	amount, hour int
}

func newFileShop(t *testing.T, statements ...string) *fileShop {
	s := &fileShop{t: t, dir: t.TempDir()}
	s.define(statements...)
	s.settle("a", "north", "b", "south")
	return s
}

func view(name, query string) string { return "CREATE MATERIALIZED VIEW " + name + " AS " + query }

func (s *fileShop) write(name, text string) (path string) {
	path = filepath.Join(s.dir, name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		s.t.Fatal(err)
	}
	return path
}

func (s *fileShop) define(statements ...string) {
	s.text = tables + strings.Join(statements, ";\n") + ";\n"
}

// edit replaces each occurrence of a text.
func (s *fileShop) edit(old, with string) {
	s.t.Helper()
	if !strings.Contains(s.text, old) {
		s.t.Fatalf("the pipeline lacks %q", old)
	}
	s.text = strings.ReplaceAll(s.text, old, with)
}

func (s *fileShop) execute(command string, args ...string) (status int, out, errs string) {
	var stdout, stderr strings.Builder
	args = append([]string{command, s.write("shop.sql", s.text), "--data", filepath.Join(s.dir, "data")}, args...)
	status = daemon.Execute(s.t.Context(), args, &stdout, &stderr)
	return status, stdout.String(), stderr.String()
}

func (s *fileShop) must(command string, args ...string) string {
	s.t.Helper()
	status, out, errs := s.execute(command, args...)
	if status != 0 {
		s.t.Fatalf("%s %q exits with %d:\n%s%s", command, args, status, out, errs)
	}
	return out
}

// refuses checks that a migration fails with a text.
func (s *fileShop) refuses(text string, flags ...string) {
	s.t.Helper()
	if status, out, errs := s.execute("migrate", flags...); status == 0 || !strings.Contains(errs, text) {
		s.t.Fatalf("migrate %q exits with %d, and should fail with %q:\n%s%s", flags, status, text, out, errs)
	}
}

// settle gives customers their regions, from the next run on.
func (s *fileShop) settle(pairs ...string) {
	var lines strings.Builder
	for pair := range slices.Chunk(pairs, 2) {
		fmt.Fprintf(&lines, `{"name":%q,"region":%q}`+"\n", pair[0], pair[1])
	}
	s.files++
	s.write(fmt.Sprintf("customers-%03d.jsonl", s.files), lines.String())
}

// sell runs the pipeline on some orders, and then deletes them.
func (s *fileShop) sell(orders ...sale) {
	s.t.Helper()
	var lines strings.Builder
	for _, o := range orders {
		s.sold++
		at := time.Date(2024, 1, 1, o.hour, 0, s.sold, 0, time.UTC).Format(time.RFC3339)
		fmt.Fprintf(&lines, `{"id":%d,"customer":%q,"amount":%d,"fee":%d,"least":%d,"at":%q}`+"\n",
			s.sold, o.customer, o.amount, 1000+s.sold, s.least, at)
	}
	s.files++
	path := s.write(fmt.Sprintf("orders-%03d.jsonl", s.files), lines.String())
	s.must("run", "--until", "caught-up", "--listen", "off", "--log-level", "error")
	if err := os.Remove(path); err != nil {
		s.t.Fatal(err)
	}
}

func (s *fileShop) rows(query string) []string {
	s.t.Helper()
	lines := strings.Split(strings.TrimSuffix(s.must("query", "--sql", query, "--format", "csv"), "\n"), "\n")
	return slices.Sorted(slices.Values(lines[1:]))
}

func (s *fileShop) expect(query string, want ...string) {
	s.t.Helper()
	if got := s.rows(query); !slices.Equal(got, want) {
		s.t.Fatalf("%s gives\n%q, want\n%q", query, got, want)
	}
}

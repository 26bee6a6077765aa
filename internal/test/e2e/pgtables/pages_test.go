//go:build realsql

package pgtables_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

// TestPagesWithPostgres follows the pages that need PostgreSQL or psql.
func TestPagesWithPostgres(t *testing.T) {
	t.Parallel()
	const readmeOrders = `CREATE TABLE orders (id bigint PRIMARY KEY, customer text, amount numeric(12,2));
		INSERT INTO orders VALUES (1, 'ann', 19.95), (2, 'bob', 5), (3, 'ann', 10.10)`
	for _, c := range []struct{ name, page, database string }{
		{"README", "README.md", readmeOrders},
		{"summary table", "docs/recipes/cdc-to-postgresql.md", readmeOrders},
		{"joins", "docs/recipes/join-with-your-tables.md", readmeOrders},
		{"tutorial", "docs/tutorial.md", ""},
		{"guide to PostgreSQL", "docs/guide/postgres.md", ""},
		{"guide to Kafka", "docs/guide/kafka.md", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			brokers := e2e.FakeBrokers(t, kfake.SeedTopics(1, "orders", "customers", "sales", "sales-dead", "revenue"))
			if c.page == "README.md" {
				brokers.Produce("orders", readmeRecords(t)...)
			}
			term := &pageTerminal{
				Terminal: &e2e.Terminal{T: t, Dir: t.TempDir()},
				env:      []string{"DATABASE_URL=" + e2e.NewReplicated(t, c.database).URL, "KAFKA_BROKERS=" + brokers.Addrs[0]},
			}
			term.FollowPage(c.page, "iceberg", term.run) // package lake follows those blocks
		})
	}
}

// readmeRecords returns the records that the README shows as the input of its first pipeline.
func readmeRecords(t *testing.T) []string {
	t.Helper()
	root, err := testenv.Root()
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(filepath.Join(root, "README.md"))
	if err != nil {
		t.Fatal(err)
	}
	block := regexp.MustCompile("(?s)```json\n(.*?)\n```").FindStringSubmatch(string(text))
	if block == nil {
		t.Fatal("the README has no block of JSON")
	}
	return strings.Split(block[1], "\n")
}

// pageTerminal runs the commands of a page that starts a daemon in the background.
type pageTerminal struct {
	*e2e.Terminal
	env  []string
	port string // on which that daemon serves PostgreSQL's clients
}

var (
	backgroundRun = regexp.MustCompile(`^tridentd run (\S+)((?: --\S+)*)(?: 2> \S+)? &$`)
	servedPort    = regexp.MustCompile(`serving PostgreSQL's clients.*address=127\.0\.0\.1:(\d+)\s`)
)

// run runs one command. The default port in it is replaced with the one that the daemon has reported.
func (p *pageTerminal) run(command string) string {
	p.T.Helper()
	if m := backgroundRun.FindStringSubmatch(command); m != nil {
		p.start(m[1], m[2])
		return ""
	}
	const defaultPort = "8543"
	if strings.Contains(command, defaultPort) && p.port == "" {
		p.T.Fatalf("%s: the page has not started a daemon", command)
	}
	return p.Shell(p.env)(strings.ReplaceAll(command, defaultPort, p.port))
}

// start runs a pipeline until the test ends, and waits until it is ready.
func (p *pageTerminal) start(file, flags string) {
	p.T.Helper()
	var log e2e.LockedBuffer
	cmd := p.ShellCommand("exec tridentd run "+file+flags+" "+e2e.AnyPostgresPort, p.env)
	cmd.Stderr = &log
	if err := cmd.Start(); err != nil {
		p.T.Fatal(err)
	}
	p.T.Cleanup(func() { _ = cmd.Wait() }) // the test's context has killed it
	for deadline := time.Now().Add(e2e.Patience); time.Now().Before(deadline); time.Sleep(50 * time.Millisecond) {
		m := servedPort.FindStringSubmatch(log.String())
		if m != nil && p.ShellCommand("tridentd status "+file+" | grep -x ready", p.env).Run() == nil {
			p.port = m[1]
			return
		}
	}
	p.T.Fatalf("%s is not ready within %s:\n%s", file, e2e.Patience, log.String())
}

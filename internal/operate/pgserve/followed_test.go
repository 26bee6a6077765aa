package pgserve

import (
	"context"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/internal/base/pgport"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/operate/backend"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/query"
)

func TestAQueryWaitsForTheDefinitionsThatItUses(t *testing.T) {
	all := []string{"reports.top", query.OtherDefinitions}
	for text, want := range map[string][]string{
		"SELECT 1::int, 1::int8, 'a'::text, NULL::date, NULL::jsonb, NULL::uuid, NULL::timestamptz FROM other": nil,

		"TABLE pg_settings":                 nil,
		"TABLE top":                         {"reports.top"},
		"TABLE pg_index":                    all,
		"TABLE pg_catalog.pg_enum":          {query.OtherDefinitions},
		"SELECT NULL::mood":                 {query.OtherDefinitions},
		"SELECT NULL::reports.mood[]":       {query.OtherDefinitions},
		"SELECT 'mood'::pg_catalog.regtype": {query.OtherDefinitions},
	} {
		file, mistakes := parse.Verbatim("query", text)
		if len(mistakes) > 0 {
			t.Fatal(mistakes[0])
		}
		got := new(session).readBy(&command{node: file.Statements[0].Stmt}, all)
		if !slices.Equal(got, want) {
			t.Errorf("%s waits for %q, want %q", text, got, want)
		}
	}
}

// switched is a standby whose store has switched to another import right after the first check of its views. An order
// arrives during each later check.
type switched struct {
	*backend.Backend
	w      *world
	checks int
}

func (p *switched) AwaitViews(context.Context, func([]string) []string) (*plan.Import, error) {
	p.checks++
	if p.checks == 1 {
		return &plan.Import{Digest: "before the switch"}, nil
	}
	p.w.order(7770 + p.checks)
	return nil, nil
}

func TestAReadWaitsAgainIfItsSnapshotHasAnotherImport(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	config := pgport.Config{Pipeline: "shop", Logger: hclog.NewNullLogger()}
	s := newServer(config, &switched{Backend: w.backend, w: w}, defaultLimits)
	s.start(must(net.Listen("tcp", "127.0.0.1:0")))
	t.Cleanup(s.Close)
	got := connect(t, s.url()).ask("SET tridentd.read_after = 'now'; SELECT max(id) FROM orders")
	if !strings.Contains(got, "7772") {
		t.Errorf("got %s, want the order of the second check", got)
	}
}

package deployments

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/admin"
	"github.com/tridentd/tridentd/cli"
	"github.com/tridentd/tridentd/engine"
	pb "github.com/tridentd/tridentd/internal/format/protostore/testdata/paymentspb"
)

type (
	cash       struct{ Cents int64 }
	withPoints struct{ Cents, Points int64 }

	member[W any] struct{ Wallet W }
)

func always[V any](v V) func(int64) V { return func(int64) V { return v } }

func dropFields(name string, fields ...string) engine.PipelineOption {
	return engine.WithMigration(engine.Migration{Name: name, Accept: true, DropFields: fields})
}

func (s *site) migrate(p *engine.Pipeline, o admin.MigrateOptions) (admin.Migration, error) {
	return admin.Migrate(s.t.Context(), admin.Target{Pipeline: p, DataDir: s.dir}, o)
}

func expectError(t *testing.T, err error, phrases ...string) {
	t.Helper()
	for _, want := range phrases {
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Fatalf("got %v, want %q", err, want)
		}
	}
}

func TestRollbackKeepsANestedField(t *testing.T) {
	type v2 = member[withPoints]
	s := newSite(t)
	s.deploy(table(1, always(v2{withPoints{5, 700}})))
	s.deploy(table(2, always(member[cash]{cash{6}})))
	s.refuses(table(2, zero[v2]), "field wallet.Points is added again", "Accept: true")
	want := holds("rows", map[int64]v2{1: {withPoints{5, 700}}, 2: {withPoints{6, 0}}})
	s.deploy(table(2, zero[v2], accept("again")), want)
	s.deploy(table(2, zero[v2]), want)
}

func TestRollbackLosesOnlyTheNamedField(t *testing.T) {
	type v1 = member[cash]
	type v2 struct {
		Tier   string
		Wallet withPoints
	}
	s := newSite(t)
	s.deploy(table(1, always(v1{cash{5}})))
	s.deploy(table(2, always(v2{"gold", withPoints{6, 700}}), accept("tier")))
	s.refuses(table(2, zero[v1]), `DropFields: []string{"rows:tier"}`, "rows:tier loses its stored values")
	s.refuses(table(2, zero[v1], accept("back")), "field tier is removed")
	s.refuses(table(2, zero[v1], dropFields("back", "rows:wallet")), "stores no field wallet that has been removed")
	s.refuses(table(2, zero[v1], dropFields("back", "row:tier")), "did you mean rows?")
	expectError(t, table(2, zero[v1], dropFields("back", "tier")).Validate(), "expected STATE:FIELD")
	s.deploy(table(2, zero[v1], dropFields("back", "rows:tier")), holds("rows", map[int64]v1{1: {cash{5}}, 2: {cash{6}}}))

	s.refuses(table(2, zero[v2], accept("tier")), "in place of the migration tier")
	s.deploy(table(2, zero[v2], accept("again")),
		holds("rows", map[int64]v2{1: {"", withPoints{5, 0}}, 2: {"", withPoints{6, 700}}}))
}

func TestRollbackWithTheAdvisedCommand(t *testing.T) {
	s := newSite(t)
	execute := func(want int, p *engine.Pipeline, command string) string {
		t.Helper()
		var out strings.Builder
		args := append(strings.Fields(command), "--data", s.dir)
		if status := cli.Execute(t.Context(), args, &out, &out, p); status != want {
			t.Fatalf("%s exits with %d, want %d: %s", command, status, want, &out)
		}
		return out.String()
	}
	s.deploy(versioned("1", cash{5}))
	s.deploy(versioned("2", withPoints{}, accept("points")))
	const command = "migrate --accept --drop-field rows:points"
	v1 := versioned("1", cash{})
	if text := execute(3, v1, "migrate --dry-run"); !strings.Contains(text, "--accept --drop-field rows:points") {
		t.Fatalf("%s is not advised: %s", command, text)
	}
	execute(2, v1, "migrate --drop-field points")
	execute(0, v1, command)
	if text := execute(0, v1, "ledger"); !strings.Contains(text, "drop field rows:points") {
		t.Errorf("the ledger does not name the field: %s", text)
	}
	h := start(t, v1, engine.Options{DataDir: s.dir})
	await(t, h, holds("rows", map[int64]cash{1: {5}}))
	stop(t, h)
}

func TestNameReturnsWithAnotherType(t *testing.T) {
	type labelled struct {
		Cents  int64
		Points string
	}
	type v3 = member[labelled]
	spell := convert(func(old member[withPoints]) v3 { return v3{labelled{old.Wallet.Cents, fmt.Sprint(old.Wallet.Points)}} })
	for want, remedy := range map[string]engine.PipelineOption{"": dropFields("m", "rows:wallet.Points"), "700": spell} {
		s := newSite(t)
		s.deploy(table(1, always(member[withPoints]{withPoints{5, 700}})))
		s.deploy(table(1, zero[member[cash]]))
		_, err := s.migrate(table(1, zero[v3]), admin.MigrateOptions{Accept: true})
		expectError(t, err, "the store is unchanged", "DropFields", "engine.Convert")
		s.deploy(table(1, zero[v3], remedy), holds("rows", map[int64]v3{1: {labelled{5, want}}}))
	}
}

func TestRollbackKeepsAFieldOfAMessage(t *testing.T) {
	card := &pb.CardWithLimit{Number: "42", Limit: 700}
	s := newSite(t)
	s.deploy(table(1, always(card)))
	s.deploy(table(1, zero[*pb.Card]))
	s.deploy(table(1, always(card), accept("again")), holds("rows", map[int64]*pb.CardWithLimit{1: card}))
}

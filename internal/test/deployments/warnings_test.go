package deployments

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/admin"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/engine/enginetest"
)

// transcript keeps what a test logs.
type transcript struct {
	testing.TB
	text string
}

func (l *transcript) Logf(format string, args ...any) { l.text += fmt.Sprintf(format, args...) }

// warns deploys p, and asserts that each report has exactly the given warnings.
func (s *site) warns(p *engine.Pipeline, rows check, warnings ...string) {
	s.t.Helper()
	test := &transcript{TB: s.t}
	enginetest.Deployable(test, p, s.file)
	dryRun, err := s.migrate(p, admin.MigrateOptions{DryRun: true})
	if err != nil || len(dryRun.Warnings) != len(warnings) {
		s.t.Fatalf("the dry run warns of %q, want %q; error %v", dryRun.Warnings, warnings, err)
	}
	var log bytes.Buffer
	h := start(s.t, p, engine.Options{DataDir: s.dir, Logger: hclog.New(&hclog.LoggerOptions{Output: &log, Level: hclog.Warn})})
	await(s.t, h, rows)
	stop(s.t, h)
	reports := map[string]string{"Deployable": test.text, "the dry run": fmt.Sprint(dryRun.Warnings), "the log": log.String()}
	for name, text := range reports {
		for _, want := range warnings {
			if strings.Count(text, want) != 1 {
				s.t.Errorf("%s should say %q once: %s", name, want, text)
			}
		}
	}
}

func versioned[V any](version string, v V, opts ...engine.PipelineOption) *engine.Pipeline {
	p := table(1, always(v), opts...)
	engine.RowsOf[int64, V](p, "rows").Version(version)
	return p
}

func TestAcceptNamesEachReplacedField(t *testing.T) {
	type v1 struct{ Cents, Logins, Level int64 }
	type v2 struct{ Cents, Debt, Tier int64 }
	const renamed = "field tier gets the stored values of level"

	s := newSite(t)
	s.deploy(versioned("1", v1{5, 3, 1}))
	s.warns(versioned("2", v2{}, accept("m")), holds("rows", map[int64]v2{1: {5, 3, 1}}),
		"state rows: field debt gets the stored values of logins", renamed)

	s = newSite(t)
	s.deploy(versioned("1", v1{5, 3, 1}))
	s.warns(versioned("2", v2{}, dropFields("m", "rows:logins")), holds("rows", map[int64]v2{1: {5, 0, 1}}), renamed)
}

func TestAcceptNamesAReplacedMeasure(t *testing.T) {
	build := func(measure string, opts ...engine.PipelineOption) *engine.Pipeline {
		p := engine.New("shop", opts...)
		engine.AggregateRows(engine.GroupRows(engine.Inserts(numbers(p, 2)), times(0)), "total", engine.Sum(measure, self))
		return p
	}
	s := newSite(t)
	s.deploy(build("logins"))
	s.warns(build("debt", accept("m")), holds("total", rows{0: 3}), "field debt gets the stored values of logins")
}

func TestConversionWarnsUnlessTheOldProgramIsRefused(t *testing.T) {
	type euros = member[cash]
	old := func() *engine.Pipeline { return versioned("1", euros{cash{5}}) }
	toCents := engine.WithMigration(engine.Migration{Name: "cents", Accept: true, Convert: []engine.Conversion{
		engine.Convert("rows", func(v euros) (euros, error) { return euros{cash{100 * v.Wallet.Cents}}, nil }),
	}})
	inCents := holds("rows", map[int64]euros{1: {cash{500}}})
	grown := member[withPoints]{withPoints{500, 0}}
	for name, c := range map[string]struct {
		next    *engine.Pipeline
		rows    check
		guarded bool
	}{
		"same shape": {versioned("1", euros{}, toCents), inCents, false},
		"compatible shape": {
			versioned("1", grown, convert(func(euros) member[withPoints] { return grown })),
			holds("rows", map[int64]member[withPoints]{1: grown}), false,
		},
		"other shape": {
			versioned("1", cash{}, convert(func(v euros) cash { return v.Wallet })), holds("rows", map[int64]cash{1: {5}}), true,
		},
		"version":  {versioned("2", euros{}, toCents), inCents, true},
		"revision": {versioned("1", euros{}, toCents, engine.WithRevision(1)), inCents, true},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			s.deploy(old())
			if c.guarded {
				s.warns(c.next, c.rows)
				s.refuses(old())
			} else {
				s.warns(c.next, c.rows, "state rows: the previous program can still start")
				s.deploy(old())
			}
		})
	}
}

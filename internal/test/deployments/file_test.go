package deployments

import (
	"os"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/engine/enginetest"
)

func TestFileChangesOnlyOnRequest(t *testing.T) {
	s := newSite(t)
	read := func() string {
		b, err := os.ReadFile(s.file)
		if err != nil {
			t.Fatal(err)
		}
		return string(b)
	}
	enginetest.Deployable(t, fees(1, 1), s.file)
	want := read()
	enginetest.Deployable(t, fees(1, 1), s.file)
	t.Setenv(recordVariable, "")
	enginetest.Deployable(t, fees(1, 2, accept("a")), s.file)
	if got := read(); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if got := verdict(t, fees(1, 1), s.file+".missing"); !strings.Contains(got, recordVariable+"=1") {
		t.Errorf("without a file: %q", got)
	}
	for content, want := range map[string]string{
		"": "malformed", "<<<<<<< HEAD": "malformed", "{}": "does not describe a deployment",
		strings.Replace(want, `"shop"`, `"other"`, 1):               "describes the pipeline other",
		strings.Replace(want, `"semantics": `, `"semantics": 9`, 1): "a newer release",
	} {
		if err := os.WriteFile(s.file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := verdict(t, fees(1, 1), s.file); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestFileRemembersRemovedStates(t *testing.T) {
	build := func(extra bool, opts ...engine.PipelineOption) *engine.Pipeline {
		p := engine.New("shop", opts...)
		in := numbers(p, 2)
		sum(in, "total")
		if extra {
			engine.Latest(in, "extra", parity)
		}
		return p
	}
	s := newSite(t)
	s.deploy(build(true))
	s.deploy(build(false))
	s.refuses(build(true), "state extra: back again")
	s.deploy(build(false, engine.WithMigration(engine.Migration{Name: "m", Drop: []string{"extra"}})))
	s.refuses(build(true), "state extra: added")
	s.deploy(build(true, engine.WithMigration(engine.Migration{Name: "n", Backfill: []string{"extra"}})))
}

package sql

import (
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/lang/pipeline"
	"github.com/tridentd/tridentd/internal/plan"
)

func TestANewVersionOfAFunctionInARecordChangesItsSink(t *testing.T) {
	for _, option := range []string{
		`topic_by = 'tag(s)'`, `headers.h = 'tag(s)'`, `timestamp = 'timestamp(tag(s))'`, `delete_if = 'tag(s) == ""'`,
	} {
		compiled := func(version string) *plan.Plan {
			tag := pipeline.Function("tag", strings.ToUpper, scalar.Pure).Version(version)
			p, err := Parse("p.sql", []byte(`SET connections.kafka.brokers = '127.0.0.1:1';
				CREATE TABLE t (s text) WITH (connector = 'file', paths = 'f', format = 'json');
				CREATE TABLE sent WITH (connector = 'kafka', topic = 'sent', format = 'json', key = 's', `+option+`)
					AS SELECT s FROM t`), pipeline.Options{Functions: []pipeline.Func{tag}})
			if err != nil {
				t.Fatal(err)
			}
			pl, err := p.Compile()
			if err != nil {
				t.Fatal(err)
			}
			return pl
		}
		is := compiled("2")
		expect := func(name string, was plan.Definition, same bool) {
			replays := plandiff.SameResults(was, definition.Of(is))
			resumes := definition.Defines(definition.PlanFor(0, was).Definition, is)
			if replays != same || resumes != same {
				t.Errorf("%s, after %s: old batches replay: %t; a pending one resumes: %t", option, name, replays, resumes)
			}
			r, err := plandiff.Resolve(was, definition.Of(is), nil, plandiff.Decisions{})
			if err != nil {
				t.Fatal(err)
			}
			if rerouted := !same && strings.HasPrefix(option, "topic_by"); (len(r.Open) > 0) != rerouted {
				t.Errorf("%s, after %s: the open decisions are %v", option, name, r.Open)
			}
			r, err = plandiff.Resolve(was, definition.Of(is), nil, plandiff.Decisions{Accept: true})
			if err != nil || len(r.Open) > 0 {
				t.Errorf("%s, after %s: accepting the change does not suffice: %v", option, name, err)
			}
		}
		for version, same := range map[string]bool{"": false, "1": false, "2": true} {
			was := compiled(version)
			expect("version "+version, definition.Of(was), same)
			if (was.Sum() == is.Sum()) != same || version == "" && strings.Contains(was.Text, "function tag") {
				t.Errorf("%s: the text of version %q is\n%s", option, version, was.Text)
			}
		}
		released := definition.Of(is)
		released.RecordVersions = nil
		expect("an upgrade", released, true)
	}
}

package upgrade_test

import (
	"slices"
	"testing"

	"github.com/tridentd/tridentd/internal/change/plantext"
	"github.com/tridentd/tridentd/internal/plan"
)

func TestIgnoredDefaultsAreFound(t *testing.T) {
	t.Parallel()
	withoutDefault := func(was *plan.Definition) {
		isDefault := func(s plan.Setting) bool { return s.Name == plantext.DefaultSetting("n") }
		was.Sources[0].Settings = slices.DeleteFunc(was.Sources[0].Settings, isDefault)
	}
	for _, c := range []struct {
		format, input string
		want          findings
	}{
		{"json", `{"id":1}`, findings{"column-defaults": {"t"}}},
		{"csv", "id,n\n1,2", nil},
		{"debezium", `{"op":"c","after":{"id":1}}`, nil},
	} {
		p := newProject(t, "p.sql", `CREATE TABLE t (id int PRIMARY KEY, n int DEFAULT 1)
			WITH (connector = 'file', paths = 'f', format = '`+c.format+`');`)
		p.put("f", c.input)
		p.run(nil)
		p.expect(always(9), c.want, withoutDefault)
	}
}

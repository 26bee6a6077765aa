package values

import (
	"strings"
	"testing"

	"github.com/tridentd/tridentd/daemon"
)

func TestInitTellsNullFromEmptyText(t *testing.T) {
	for name, c := range map[string]struct {
		rows     string
		unquoted bool
		want     string // in the totals by city
	}{
		"both":           {"Bern,1\n,2\n\"\",4\n", true, `"city":null,"records":2,`},
		"both, and NA":   {"Bern,NA\n,2\n\"\",4\n", true, `"city":null,"records":2,`},
		"NA in quotes":   {"Bern,\"NA\"\n,2\n\"\",4\n", false, `"city":"","records":4,`},
		"only empty":     {"Bern,1\n,2\n", false, `"city":"","records":2,`},
		"only in quotes": {"\"Bern\",1\n\"\",2\n", false, `"city":"","records":2,`},
	} {
		for _, file := range []string{"p.sql", "p.yaml"} {
			t.Run(name+" in "+file, func(t *testing.T) {
				t.Parallel()
				p := newProject(t)
				p.write("in.csv", "city,quantity\n"+c.rows+c.rows)
				execute := func(args ...string) string {
					var out, errs strings.Builder
					if status := daemon.Execute(t.Context(), args, &out, &errs); status != 0 {
						t.Fatalf("%s exits with %d:\n%s\n%s", args[0], status, &errs, p.read(file))
					}
					return out.String()
				}
				execute("init", p.path("in.csv"), "-o", p.path(file))
				if written := p.read(file); strings.Contains(written, "unquoted") != c.unquoted {
					t.Errorf("init has written\n%s", written)
				}
				execute("run", p.path(file), "--until", "caught-up", "--listen", "off", "--log-level", "error")
				totals := strings.Join(strings.Fields(execute("query", p.path(file), "totals", "--format", "json")), "")
				want := c.want
				if name == "only empty" && file == "p.sql" {
					want = `"city":null,"records":2,`
				}
				expectText(t, totals, want)
			})
		}
	}
}

//go:build realsql

package pgsource

import (
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/client/receiver"
)

func TestASkippedDriftCheckIsReported(t *testing.T) {
	t.Parallel()
	f := ownFixture(t, 0)
	f.sql("CREATE VIEW v AS SELECT id FROM a")
	name, _ := relname.Parse("v")
	f.tables[0].Namesakes = []receiver.Namesake{{Name: name, Digest: "file"}}
	var log strings.Builder
	f.env.Logger = hclog.New(&hclog.LoggerOptions{Output: &log})
	control, err := f.db.connect(t.Context(), forQueries)
	if err != nil {
		t.Fatal(err)
	}
	defer control.close()
	if err := control.exec(t.Context(), "give up privileges", "SET ROLE pg_monitor"); err != nil {
		t.Fatal(err)
	}
	s := &session{Receiver: f.Receiver, in: f.in, control: control}
	for _, step := range []struct{ obstacle, want string }{
		{"BEGIN; DROP VIEW v", "lock timeout"},
		{"ROLLBACK; REVOKE EXECUTE ON FUNCTION pg_get_viewdef(oid) FROM PUBLIC", "pg_get_viewdef"},
		{"REVOKE SELECT ON pg_proc FROM PUBLIC", "pg_proc"},
	} {
		f.sql(step.obstacle)
		for range 2 {
			if err := s.checkDrift(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		if strings.Count(log.String(), step.want) != 1 {
			t.Errorf("after %s, the log has %q", step.obstacle, log.String())
		}
		x := &examination{tables: f.tables, control: control}
		x.fail(x.checkDrift(t.Context()))
		if len(x.findings) != 1 || !strings.Contains(x.findings[0].Text, step.want) {
			t.Errorf("after %s, doctor finds %+v", step.obstacle, x.findings)
		}
	}
}

package upgrade_test

import (
	"testing"

	"github.com/tridentd/tridentd/internal/plan"
)

// A later release has marked the source, so neither the rows nor the ledger need to show that it was misread.
func TestAMarkedSourceIsMisreadUnderAnyVersion(t *testing.T) {
	t.Parallel()
	p := newProject(t, "p.sql", `CREATE TABLE t (id uuid PRIMARY KEY) WITH (connector = 'file', paths = 'f', format = 'json');`)
	p.put("f", `{"id":"a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"}`)
	p.run(nil)
	p.expect(always(3), nil)
	p.expect(always(9), findings{"column-types": {"t"}}, func(was *plan.Definition) {
		was.Sources[0].Settings = append(was.Sources[0].Settings, plan.Setting{Name: "values", Value: "read without their SQL types"})
	})
}

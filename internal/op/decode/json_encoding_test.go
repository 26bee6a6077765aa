package decode

import (
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/plan"
)

func TestJSONInAnotherEncodingNamesTheSetting(t *testing.T) {
	field := catalog.Target{Name: "city", Type: vec.Type{Kind: vec.String}, Column: new(vec.Column)}
	field.Column.Reset(field.Type, 1)
	task := &Task{Context: &plan.TaskContext{}}
	d := New(&catalog.Format{Encoding: catalog.JSON}, []catalog.Target{field}, new(vec.Arena), task)
	err := d.Decode(&batch.Record{Value: []byte("{\"city\":\"Z\xfcrich\"}")}, 0)
	if !strings.Contains(batch.RemedyOf(err), "name its encoding") {
		t.Errorf("the error %v has the remedy %q", err, batch.RemedyOf(err))
	}
}

package codec

import (
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
)

func TestJSONInAnotherEncodingNamesTheSetting(t *testing.T) {
	var row struct{ City string }
	err := JSON[struct{ City string }]().New().Decode(&batch.Record{Value: []byte("{\"city\":\"Z\xfcrich\"}")}, &row)
	if !strings.Contains(batch.RemedyOf(err), "name its encoding") {
		t.Errorf("the error %v has the remedy %q", err, batch.RemedyOf(err))
	}
}

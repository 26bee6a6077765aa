package verify

import (
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/sink"
)

func TestRecordsShowsWhatDiffers(t *testing.T) {
	long, shown := strings.Repeat("x", 1000), strings.Repeat("x", 100)
	output := func(records ...sink.Record) *sink.Output { return &sink.Output{Parts: []sink.Part{{Records: records}}} }
	for want, pair := range map[string][2]sink.Record{
		"value ``":                     {{}, {Value: []byte{}}},
		`key "\x1b\xff" value null`:    {{}, {Key: []byte("\x1b\xff")}},
		"topic t value null":           {{}, {Topic: "t"}},
		"value null timestamp 7":       {{}, {Timestamp: 7}},
		"value null header `h`=`v`":    {{}, {Headers: []batch.Header{{Key: "h", Value: []byte("v")}}}},
		"value …`" + shown + "b" + "`": {{Value: []byte(long + "a")}, {Value: []byte(long + "b")}},
	} {
		got := Records(output(pair[0], pair[0]), output(pair[0], pair[1]))
		if len(got) != 1 || got[0].Number != 2 || got[0].Second != want || got[0].First == want {
			t.Errorf("got %+v, want %s", got, want)
		}
	}
	if got := Records(nil, output(make([]sink.Record, 9)...)); len(got) != shownRecords || got[0].First != "no record" {
		t.Errorf("without a first output: %+v", got)
	}
}

package sqlsink

import (
	"math"
	"reflect"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/deadletter"
)

func TestLettersSQLite(t *testing.T) {
	p := sqliteFile(t)
	letters(t, p, SQLiteDeadLetters(p.path, "dead"))
}

// letters writes what a table is likely to refuse or change, and reads it again.
func letters(t *testing.T, p place, target Target[*deadletter.Letter]) {
	read := func() (all []deadletter.Letter, err error) {
		err = target.ReadLetters(t.Context(), emitter.Env{}, "p", func(l *deadletter.Letter) error {
			all = append(all, *l)
			return nil
		})
		return all, err
	}
	if got, err := read(); err != nil || len(got) > 0 {
		t.Fatalf("without a table: %v, %v", got, err)
	}
	all := []deadletter.Letter{
		{Pipeline: "p", Txid: 1, Kind: deadletter.Late, Stage: "s.1", Value: []byte{}},
		{
			Pipeline: "p", Txid: 1, Kind: deadletter.Bad, Partition: batch.Partition{Source: "s", Topic: "t", Number: 2}, Offset: 3, Timestamp: math.MaxInt64,
			Step: "decode", Cause: "a\x00\xff", Key: []byte("\xd7\x6d\xf8"), Value: []byte("\x00\xff"),
			Headers: []batch.Header{{Key: "\x00"}, {Key: "h", Value: []byte{0}}, {Key: "h", Value: []byte{0xff}}},
		},
		{Pipeline: "other", Txid: 1},
	}
	records := make([]sink.Record, len(all))
	for i := range all {
		must(t, target.Encode(&all[i], &records[i]))
	}
	k, err := target.Open("p", deadletter.Sink, emitter.Env{})
	must(t, err)
	_, err = k.Claim(t.Context(), 1)
	must(t, err)
	must(t, k.Prepare(t.Context(), &sink.Output{Txid: 1, Epoch: 1, Parts: []sink.Part{{Records: records}}}))
	must(t, k.Commit(t.Context()))
	must(t, k.Close(t.Context()))
	all[1].Cause = "a\uFFFD\uFFFD"
	if got, err := read(); err != nil || !reflect.DeepEqual(got, all[:2]) {
		t.Errorf("%#v, %v; want %#v", got, err, all[:2])
	}
	p.exec(t, "UPDATE dead SET headers = 'none'")
	if _, err := read(); batch.CodeOf(err) != batch.CodeStoreDamaged {
		t.Errorf("a changed row: %v", err)
	}
}

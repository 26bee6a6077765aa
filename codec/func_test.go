package codec_test

import (
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
)

func TestTheResultOfFuncMayKeepTheRecord(t *testing.T) {
	shared := []byte("abc")
	r := batch.Record{Key: shared, Value: shared, Headers: []batch.Header{{Key: "h", Value: shared}}}
	var kept batch.Record
	if err := codec.Func(func(r batch.Record) (batch.Record, error) { return r, nil }).New().Decode(&r, &kept); err != nil {
		t.Fatal(err)
	}
	clear(shared)
	if got := string(kept.Key) + string(kept.Value) + string(kept.Headers[0].Value); got != "abcabcabc" {
		t.Errorf("the result has changed to %q", got)
	}
}

func TestFuncNeedsAFunction(t *testing.T) {
	if codec.Func[int](nil).Err() == nil {
		t.Error("nil is accepted")
	}
}

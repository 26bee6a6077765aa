package exec

import (
	"reflect"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/sink"
)

func TestInitialSemanticsNullLeadingEmptyValues(t *testing.T) {
	empty, x := []byte{}, []byte("x")
	got := []sink.Record{
		{Key: empty, Value: empty, Headers: []batch.Header{{Key: "h", Value: empty}}}, {Key: empty, Value: x}, {Key: empty},
	}
	want := []sink.Record{{Headers: []batch.Header{{Key: "h"}}}, {Value: x}, {Key: empty}}
	if nullLeadingEmpties(got); !reflect.DeepEqual(got, want) {
		t.Errorf("got %#v, want %#v", got, want)
	}
}

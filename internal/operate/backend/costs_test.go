package backend

import (
	"reflect"
	"testing"
	"time"

	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/internal/server"
)

func TestSharedOperatorsAreChargedInEqualParts(t *testing.T) {
	got := CostsOf([]server.OperatorStats{
		{Owners: []string{"a"}, ProcessorSeconds: 1},
		{Owners: []string{"a", "b"}, ProcessorSeconds: 4, DiskBytes: new(int64(100))},
		{Owners: []string{"b"}, ProcessorSeconds: 5, DiskBytes: new(int64(7))},
		{ProcessorSeconds: 9},
	})
	want := []query.Cost{
		{Name: "b", Time: 7 * time.Second, Bytes: 57, SharedTime: 2 * time.Second, SharedBytes: 50, SharedWith: []string{"a"}},
		{Name: "a", Time: 3 * time.Second, Bytes: 50, SharedTime: 2 * time.Second, SharedBytes: 50, SharedWith: []string{"b"}},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

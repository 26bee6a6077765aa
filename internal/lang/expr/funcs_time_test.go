package expr

import (
	"testing"
	"time"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/vec"
)

func TestDateOfEachRowInARun(t *testing.T) {
	zone, err := time.LoadLocation("America/Sao_Paulo") // its clocks changed at midnight
	if err != nil {
		t.Fatal(err)
	}
	var times vec.Column
	times.Reset(vec.Type{Kind: vec.Time}, 0)
	for _, day := range []string{"1969-12-30T00:00:00Z", "2018-11-03T00:00:00Z", "2018-02-17T00:00:00Z"} {
		for i := range int64(150) {
			times.AppendInt(at(day).Nanos() + (i^3)*int64(30*time.Minute) - i%2)
		}
	}
	s := NewScope()
	s.Set("ts", Field{Type: types.Type{Type: times.Type}})
	rows := &vec.Rows{N: times.Len(), Cols: []*vec.Column{&times}}
	for i, got := range results(mustCompile(t, `date(ts, "America/Sao_Paulo")`, s), rows) {
		if at := time.Unix(0, times.Int[i]).In(zone); got != at.Format(`"2006-01-02"`) {
			t.Errorf("the date of %v is %s", at, got)
		}
	}
}

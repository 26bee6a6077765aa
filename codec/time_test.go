package codec_test

import (
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
)

type stamped struct {
	Plain time.Time
	Sent  time.Time             `trident_unit:"s"`
	Due   codec.Null[time.Time] `trident_layout:"%d/%m/%Y" trident_zone:"Asia/Tokyo"`
}

func TestTimeTagsApplyToJSONAndCSV(t *testing.T) {
	want := stamped{
		Plain: time.Date(9999, 12, 31, 10, 0, 0, 0, time.UTC),
		Sent:  time.Date(2026, 1, 1, 0, 0, 0, 250e6, time.UTC),
		Due:   codec.Null[time.Time]{V: time.Date(2026, 4, 2, 15, 0, 0, 0, time.UTC), Valid: true},
	}
	got, err := decode(t, codec.JSON[stamped](), nil, `{"plain":"9999-12-31 11:00:00+01","sent":1767225600.25,"due":"03/04/2026"}`)
	if err != nil || got != want {
		t.Errorf("JSON: %v, %v", got, err)
	}
	got, err = decode(t, codec.CSV[stamped](), []string{"plain", "sent", "due"}, `9999-12-31 10:00,1767225600.25,03/04/2026`)
	if err != nil || got != want {
		t.Errorf("CSV: %v, %v", got, err)
	}
}

func TestUnreadableTimesNameTheTag(t *testing.T) {
	for text, tag := range map[string]string{`"03/04/2026"`: "trident_layout", `1767225600`: "trident_unit"} {
		_, err := decode(t, codec.JSON[stamped](), nil, `{"sent":1,"plain":`+text+`}`)
		if err == nil || !strings.Contains(batch.RemedyOf(err), tag) {
			t.Errorf("%s: %v", text, err)
		}
	}
	type misplaced struct {
		N int `trident_unit:"s"`
	}
	if codec.JSON[misplaced]().Err() == nil {
		t.Error("a time tag on an int is accepted")
	}
}

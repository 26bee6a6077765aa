package adhoc

import (
	"testing"

	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/state"
)

func TestEachTimeInAnArrayNeedsItsOffset(t *testing.T) {
	const spelled = `{"2026-01-01 00:00:00-05",NULL,"2026-01-02 02:00:00-05"}`
	for _, c := range []struct{ zone, text, want string }{
		{"America/New_York", `{2026-01-01T05:00:00Z,NULL,"2026-01-02 02:00:00"}`, spelled},
		{"America/New_York", `["2026-01-01T05:00:00Z", null, "2026-01-02 02:00:00"]`, spelled},
		{"America/New_York", `["2026-01-01T05:00:00Z", null, "2026-01-02 02:00:00-05", "infinity"]`, ""},
		{"America/New_York", spelled, ""},
		{"America/New_York", `[]`, ""},
		{"Etc/UTC", `["2026-01-02 02:00:00"]`, ""},
	} {
		types := []sqlfunc.Type{sqlfunc.Timestamptz.ArrayOf()}
		texts := storedTexts{newTexts(types, sqlfunc.Locale{Zone: c.zone}), []state.Column{{Name: "times", Type: "list"}}}
		if _, err := texts.Parse(0, c.text); err != nil {
			t.Errorf("%s in %s: %v", c.text, c.zone, err)
		}
		if got := texts.WithOffset(0, c.text); got != c.want {
			t.Errorf("%s in %s has the full spelling %q, want %q", c.text, c.zone, got, c.want)
		}
	}
}

package watermark

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
)

func TestStalls(t *testing.T) {
	table := batch.Partition{Source: "rules", Topic: "rules"}
	for _, c := range []struct {
		name  string
		until int64
		edit  func(*Progress)
		want  string
	}{
		{"the table is not idle", 7, func(*Progress) {}, `source rules holds back priced: .* shorten time.idle\)`},
		{"in Go", 7, func(p *Progress) { p.Plan.InGo = true }, `source rules .* shorten engine.IdleAfter\)`},
		{"it has just risen", 7, func(p *Progress) { p.Raised[rules] = p.Now }, ``},
		{"an outage", 20, func(p *Progress) { p.Unreadable = []batch.Partition{table} }, `source rules .* cannot be read .*`},
		{"no partition", 20, func(p *Progress) { p.Times.Parts = Parts{} }, `source rules .* has no partition .*`},
		{"a quiet reader", 20, func(*Progress) {}, `source orders .* or from source rules .*on_idle: advance.*`},
		{"an advancing reader", 20, func(p *Progress) { p.Plan.Sources[orders].Time.Advances = true }, ``},
	} {
		p := Progress{Now: time.Unix(100, 0), Raised: make([]time.Time, 3)}
		p.Plan, p.Times = twoReaders([3]int64{1, 9, 5})
		p.Raised[refunds] = p.Now
		c.edit(&p)
		got := strings.Join(p.Stalls([]Wait{{Name: "priced", Sources: []int{rules}, Until: c.until}}), "\n")
		if !regexp.MustCompile("^" + c.want + "$").MatchString(got) {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
}

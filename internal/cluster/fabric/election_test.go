package fabric

import (
	"slices"
	"strings"
	"testing"
)

// group holds elections among processes whose versions are single letters.
type group struct {
	members []Candidate
	joined  uint64
}

// do applies one event to the first process of a version, or adds one, and returns who works after the rebalances. A
// capital letter is a process that is chosen.
func (g *group) do(event string) string {
	version := event[1:]
	i := slices.IndexFunc(g.members, func(c Candidate) bool { return c.Version == version })
	switch event[0] {
	case '+', '?':
		g.joined++
		g.members = append(g.members, Candidate{Process: g.joined, Version: version, Offer: Offer{Checked: event[0] == '+'}})
	case '-':
		g.members = slices.Delete(g.members, i, i+1)
	case '!':
		g.members[i].Propose(Offer{Checked: true, Unfit: true})
	case '~':
		i = slices.IndexFunc(g.members, func(c Candidate) bool { return c.Version == version && !c.Failing })
		g.members[i].Propose(Offer{Checked: true, Failing: true})
	case '*':
		g.members[i].Propose(Offer{Checked: true})
	case '>':
		g.members[i].Yields = g.members[i].Standing() == Leaving
	}
	var chosen map[uint64]bool
	for range 2 {
		var v Verdict
		v, chosen = Elect(slices.Concat(g.members, g.members), 0) // each process has two members
		for i := range g.members {
			g.members[i].Hear(v)
		}
	}
	var b strings.Builder
	for _, c := range g.members {
		if chosen[c.Process] {
			c.Version = strings.ToUpper(c.Version)
		}
		b.WriteString(c.Version)
	}
	return b.String()
}

func TestElections(t *testing.T) {
	// Events: + joins, ? joins unchecked, - leaves, ! cannot work, ~ one more is failing, * recovers,
	// > yields if it is asked to.
	for name, script := range map[string]string{
		"rollout":                       "+a +a +a +b >a=AAAb -a >a=AAb +b=AAbb >a=aaBB >b=aaBB -a +b -a=BBB",
		"rollback":                      "+a +a +b +b >a=aaBB +a >b=aaBBa -b >b=AAbA",
		"a crash does not undo it":      "+a +a +b +b >a -b >b=aaB",
		"the old version is a fallback": "+a +b >a -b=A",
		"unchecked workers never count": "+a ?b ?b >a=Abb",
		"nor do unfit ones":             "+a +b !b >a=Ab",
		"the successor withdraws":       "+a +a +b +b -b >a=AAb +b=AAbb",
		"an unfit worker gets nothing":  "+a +a !a=aA -a=A",
		"unless no other is left":       "+a !a=A +a=aA",
		"a broken version is replaced":  "+a !a +b=Ab >a=aB",
		"also by the one before":        "+a +b >a=aB !b >b=Ab",

		"a failing minority gets nothing":    "+a +a +a ~a=aAA *a=AAA",
		"an outage leaves the slots spread":  "+a +a +a ~a ~a=AAA ~a=AAA *a=AAA",
		"and does not undo a rollout":        "+a +a +b +b >a ~b ~b >b=aaBB",
		"an unfit master lets a peer decide": "+a +a +b +b !a >a=aAbb *a=AAbb >a=aaBB",
	} {
		var g group
		for step := range strings.FieldsSeq(script) {
			event, want, checked := strings.Cut(step, "=")
			if got := g.do(event); checked && got != want {
				t.Errorf("%s: %s gives %s", name, step, got)
			}
		}
	}
}

func TestAFrozenWorkerDoesNotBringItsVersionBack(t *testing.T) {
	frozen, restarted := Candidate{Process: 1, Version: "a"}, Candidate{Process: 2, Version: "b"}
	for i, c := range []*Candidate{&frozen, &restarted} {
		v, _ := Elect([]Candidate{*c}, uint64(100*(i+1)))
		c.Hear(v)
	}
	if v, _ := Elect([]Candidate{frozen, restarted}, 300); v != restarted.Heard {
		t.Errorf("the verdict is %+v, want %+v", v, restarted.Heard)
	}
}

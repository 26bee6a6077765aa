package plan

import "testing"

func TestRevisionOrder(t *testing.T) {
	for name, c := range map[string]struct {
		stored, own Revision
		order       int
		replaces    bool
	}{
		"a first number":           {Revision{}, Revision{Number: 1}, 1, true},
		"no number":                {Revision{Number: 1}, Revision{}, -1, false},
		"a rollout or a rollback":  {Revision{0, "a", 5}, Revision{0, "b", 6}, 1, true},
		"an old standby":           {Revision{0, "b", 6}, Revision{0, "a", 5}, -1, false},
		"an old pod that restarts": {Revision{0, "b", 6}, Revision{0, "a", 0}, -1, false},
		"an earlier replica":       {Revision{0, "a", 6}, Revision{0, "a", 5}, 0, false},
		"a later replica":          {Revision{0, "a", 5}, Revision{0, "a", 6}, 0, true},
		"a first deployment":       {Revision{}, Revision{0, "a", 5}, 0, true},
		"outside the deployment":   {Revision{0, "a", 5}, Revision{}, 0, false},
		"the number decides first": {Revision{2, "b", 5}, Revision{1, "a", 6}, -1, false},
	} {
		if got := c.own.Compare(c.stored); got != c.order {
			t.Errorf("%s: order %d, want %d", name, got, c.order)
		}
		want := c.stored
		if c.replaces {
			want = c.own
		}
		if got := c.stored.Advance(c.own); got != want {
			t.Errorf("%s: the store gets %v, want %v", name, got, want)
		}
	}
}

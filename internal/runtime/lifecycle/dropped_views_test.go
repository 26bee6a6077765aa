package lifecycle

import (
	"slices"
	"testing"
	"time"
)

func TestDroppedViews(t *testing.T) {
	var m DroppedViews
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	keeps := func(rule string, second int64, want ...string) {
		t.Helper()
		if got := m.Kept(at(second)); !slices.Equal(got, want) {
			t.Fatalf("%s: got %v, want %v", rule, got, want)
		}
	}
	m.Drop("a", at(10), 2)
	m.Drop("b", at(20), 1)
	keeps("all served views can be kept", 9, "a", "b")
	m.Drop("a", at(30), 2)
	keeps("the first deadline counts", 10, "b")
	m.Drop("c", at(20), 1)
	keeps("the oldest gives way", 9, "b", "c")
	m.Discard("b")
	m.Drop("b", at(30), 1)
	keeps("a discarded view stays so", 9, "c")
	m.Forget(func(string) bool { return true })
	m.Drop("a", at(30), 1)
	m.Drop("b", at(30), 1)
	keeps("deadlines and the limit begin again", 25, "b")
}

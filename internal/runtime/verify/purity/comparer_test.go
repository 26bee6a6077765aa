package purity

import (
	"reflect"
	"testing"
)

func TestWhichResultsDifferOnlyInOrder(t *testing.T) {
	for _, c := range []struct {
		first, second any
		want          bool
	}{
		{[]int{1, 2, 3}, []int{1, 3, 2}, true},
		{"a=1,b=2", "b=2,a=1", true},
		{[]int{1, 2, 3}, []int{1, 2, 4}, false},
		{[]int{36}, []int{63}, false},
		{"at 12:34", "at 12:43", false},
	} {
		var first, second snapshot
		first.add("result", reflect.ValueOf(c.first))
		second.add("result", reflect.ValueOf(c.second))
		if got := isReordered(changes(first.leaves, second.leaves)); got != c.want {
			t.Errorf("%v and %v: got %t", c.first, c.second, got)
		}
	}
}

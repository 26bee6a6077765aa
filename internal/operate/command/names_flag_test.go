package command

import (
	"slices"
	"testing"
)

func TestNamesInFlagsKeepTheirQuotes(t *testing.T) {
	var got []string
	for _, arg := range []string{`a,sales."x,y"`, `"a.b","plain"`, `_rejected,state:"a=b"=c`} {
		if err := (nameList{&got}).Set(arg); err != nil {
			t.Fatal(err)
		}
	}
	if want := []string{"a", `sales."x,y"`, `"a.b"`, "plain", "_rejected", `state:"a=b"=c`}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

package jsonscan

import (
	"strings"
	"testing"
)

func TestExactNamesComeFirst(t *testing.T) {
	s := NewExactFirst([]string{"total", "id", "ID"})
	found := make([]Field, 3)
	padding := `{"padding":"` + strings.Repeat("x", vectorSize) + `",`
	for _, c := range []struct{ members, want string }{
		{`"Total":1`, "1,,"},
		{`"other":1`, ",,"},
		{`"Total":1,"total":2`, "2,,"},
		{`"total":null,"Total":1`, "null,,"},
		{`"Total":1,"TOTAL":2,"total":3`, "3,,"},
		{`"Total":1,"TOTAL":2`, "error"},
		{`"total":1,"total":2`, "error"},
		{`"T\u006ftal":"a"`, "a,,"},
		{`"ID":1`, ",,1"},
		{`"Id":1`, ",1,1"},
	} {
		// The second scan of each follows the shape of the first.
		for _, start := range []string{"{", "{", padding, padding} {
			got := "error"
			if s.Scan([]byte(start+c.members+"}"), found) == nil {
				got = string(found[0].Raw) + "," + string(found[1].Raw) + "," + string(found[2].Raw)
			}
			if got != c.want {
				t.Errorf("%s%s}: got %s, want %s", start, c.members, got, c.want)
			}
		}
	}
}

func TestMatchingByWordsAllocatesNothing(t *testing.T) {
	long := strings.Repeat("long", 20)
	// The members alternate, so no scan can follow the shape of the one before.
	docs := [][]byte{
		[]byte(`{"` + long + `":0,"` + long + `Name":0,"totalAmount":1,"user_id":2}`),
		[]byte(`{"user_id":2,"totalAmount":1,"` + long + `Name":0,"` + long + `":0}`),
	}
	for _, fields := range [][]string{{"total_amount", "user_id"}, {"total_amount", "userID"}} {
		s := NewExactFirst(fields)
		found := make([]Field, len(fields))
		allocations := testing.AllocsPerRun(100, func() {
			for _, doc := range docs {
				if err := s.Scan(doc, found); err != nil || string(found[0].Raw) != "1" || string(found[1].Raw) != "2" {
					t.Fatalf("%s gives %v for %q: %v", doc, found, fields, err)
				}
			}
		})
		if allocations > 0 {
			t.Errorf("the scans for %q make %v allocations", fields, allocations)
		}
	}
}

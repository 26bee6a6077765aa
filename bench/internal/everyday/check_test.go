package everyday

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cespare/xxhash/v2"
)

func TestCheckAcceptsOnlyTheSameRows(t *testing.T) {
	var want Checksum
	want.add(Row{ID: "a", Gross: 1_250_000, At: 1500})
	want.add(Row{Region: "r", Cents: 7, WindowStart: minute})
	const (
		first  = `{"id":"a","gross":"12500","at":"1970-01-01T00:00:01.5Z"}`
		second = `{"window_start":"1970-01-01T00:01:00Z","region":"r","cents":7}`
	)
	edit := func(old, edited string) []string {
		return []string{strings.Replace(first, old, edited, 1), strings.Replace(second, old, edited, 1)}
	}
	for _, c := range []struct {
		name  string
		rows  []string
		right bool
	}{
		{"another order", []string{second, first}, true},
		{"Flink's number", edit(`"12500"`, "1.25E+4"), true},
		{"Flink's time", edit("01:00Z", "01:00"), true},
		{"no rows", nil, false},
		{"a lost row", []string{first}, false},
		{"a repeated row", []string{first, second, second}, false},
		{"one row for another", []string{first, first}, false},
		{"a wrong sum", edit(":7", ":8"), false},
		{"a null", edit(`"r"`, "null"), false},
		{"a wrong column", edit("cents", "spent"), false},
		{"a further column", edit(`"id"`, `"x":1,"id"`), false},
		{"a further digit", edit("12500", "12500.001"), false},
		{"a microsecond more", edit("01.5Z", "01.500001Z"), false},
	} {
		if err := checkRows(c.rows, want); (err == nil) != c.right {
			t.Errorf("%s: %v", c.name, err)
		}
	}
}

func checkRows(rows []string, want Checksum) error {
	var out Output
	for _, row := range rows {
		if err := out.Add([]byte(row)); err != nil {
			return err
		}
	}
	return out.Check(want)
}

func TestTheModelRefusesLateOrders(t *testing.T) {
	in := Input{Orders: 2000, PerSecond: 1, Customers: 10, Products: 10, Recent: 1000}
	if _, err := Jobs[0].Expected(in); err == nil || !strings.Contains(err.Error(), "-per-second") {
		t.Errorf("got %v", err)
	}
}

func TestTheModelRefusesAResultWithoutRows(t *testing.T) {
	in := Standard()
	in.Orders = 1
	in.Customers = 10
	job, err := Find("velocity")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := job.Expected(in); err == nil || !strings.Contains(err.Error(), "no rows") {
		t.Errorf("got %v", err)
	}
}

func TestEveryJobHasRowsForTenSecondsOfSlowInput(t *testing.T) {
	in := Standard()
	in.Orders = 2000
	in.PerSecond = 200
	in.Customers = 20_000
	for _, job := range Jobs {
		if _, err := job.Expected(job.WithClosing(in)); err != nil {
			t.Error(err)
		}
	}
}

// Published figures are comparable only while the records stay the same.
func TestTheRecordsDoNotChange(t *testing.T) {
	in := Standard()
	in.Orders = 20_000
	in.Customers = 1000
	first, second := in.Halves()
	var sum uint64
	for _, part := range []Input{first, second} {
		for r := range part.Records() {
			topic, key, value := r.Message()
			sum += xxhash.Sum64(fmt.Appendf(nil, "%s %s %s", topic, key, value))
		}
	}
	if want := uint64(11995711233194183727); sum != want {
		t.Errorf("the sum of the records' hashes is %d, want %d", sum, want)
	}
}

package icebergrow

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/format/parquetrow"
)

var orders = Layout{
	Columns: []parquetrow.Column{
		{Name: "id", Type: parquetrow.TypeUint},
		{Name: "at", Type: parquetrow.TypeTimestamp},
		{Name: "on", Type: parquetrow.TypeDate},
		{Name: "home town", Type: parquetrow.TypeString},
		{Name: "token", Type: parquetrow.TypeUUID},
		{Name: "opens", Type: parquetrow.TypeTime},
		{Name: "weight", Type: parquetrow.TypeFloat},
		{Name: "price", Type: parquetrow.TypeDecimal, Precision: 4, Scale: 2},
	},
	Key:     []string{"id"},
	NotNull: []string{"id"},
}

func TestParsePartitioning(t *testing.T) {
	for text, want := range map[string]string{
		``: "[]",
		`DAYS(at), bucket( 16, id ), "home town"`: "[{at day} {id bucket[16]} {home town identity}]",
		`truncate(2,"home town"),month(on)`:       "[{home town truncate[2]} {on month}]",
		`hour(on)`:                                "hour does not apply to the column on",
		`weight`:                                  "identity does not apply",
		`truncate(2, at)`:                         "does not apply",
		`bucket(0, id)`:                           "needs a positive number",
		`bucket(id)`:                              "needs a positive number",
		`week(at)`:                                "expected year(at)",
		`day(at), hour(at)`:                       "two terms divide at",
		`city`:                                    "city is not a column",
		`day(at`:                                  "expected a column",
	} {
		all, err := orders.ParsePartitioning(text)
		got := fmt.Sprint(all)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}

func TestFits(t *testing.T) {
	fits := orders.Fits()
	for row, want := range map[string]string{
		`{"id":18446744073709551615,"price":"-99.99"}`:   "<nil>",
		`{"id":1,"token":"123e4567-e89b"}`:               "is not a UUID",
		`{"id":1,"opens":"24:00:00"}`:                    "is not a time of day",
		`{"id":null}`:                                    "does not allow nulls",
		`{"id":1,"price":100}`:                           "more than 2 digits before",
		`{"id":1,"price":0.001}`:                         "more than 2 digits behind",
		`{"id":1,"at":"infinity"}`:                       "cannot be infinite",
		`{"id":1,"at":"2026-01-01T00:00:00.000000001Z"}`: "fraction of a microsecond",
		`{"id":1,"home town":"\ud800"}`:                  "field home town",
	} {
		if got := fmt.Sprint(fits(nil, []byte(row))); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", row, got, want)
		}
	}
	if fits([]byte(`{"id":1}`), nil) != nil || fits([]byte(`{}`), nil) == nil {
		t.Error("a deletion must be judged by its key")
	}
}

package main

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/engine/enginetest"
)

// event sets a row. Dates are days since 1970, and 9204 is the day of query 3.
func event(lsn int, format string, args ...any) string {
	return fmt.Sprintf(`{"op":"u","source":{"connector":"postgresql","lsn":%d},"after":{%s}}`, lsn, fmt.Sprintf(format, args...))
}

func item(lsn, order, number, quantity, price, shipped int) string {
	return event(lsn, `"l_orderkey":%d,"l_linenumber":%d,"l_quantity":%d,"l_extendedprice":%d,"l_discount":0.5,"l_shipdate":%d`,
		order, number, quantity, price, shipped)
}

func TestResultsFollowTheTables(t *testing.T) {
	const (
		customer = `"c_custkey":1,"c_name":%q,"c_mktsegment":%q`
		order    = `"o_orderkey":%d,"o_custkey":1,"o_totalprice":%d,"o_orderdate":9000,"o_shippriority":0`
	)
	r := enginetest.Run(t, Pipeline("data", t.TempDir()),
		enginetest.Input{
			"customer_events": {event(1, customer, "ann", "BUILDING")},
			"orders_events":   {event(2, order, 7, 100), event(3, order, 8, 200)},
			"lineitem_events": {item(4, 7, 1, 200, 40, 9300), item(5, 7, 2, 101, 20, 9300), item(6, 8, 1, 300, 50, 9300), item(7, 8, 2, 0, 90, 9100)},
		},
		enginetest.Input{"lineitem_events": {item(8, 8, 2, 1, 90, 9300)}},
		enginetest.Input{"customer_events": {event(9, customer, "ann", "MACHINERY")}})
	for query, byTxid := range map[string][][]string{
		"q3":  {{"insert 1: 7", "insert 2: 8"}, {"delete 1: 7", "delete 2: 8", "insert 1: 8", "insert 2: 7"}, {"delete 1: 8", "delete 2: 7"}},
		"q18": {{"insert 1: 7"}, {"delete 1: 7", "insert 1: 8", "insert 2: 7"}, nil},
	} {
		for i, want := range byTxid {
			var got []string
			for _, record := range r.Output(query, batch.Txid(i+1)) {
				var change struct {
					Op  string
					Row struct {
						Rank int
						Row  struct {
							Key   struct{ Order int }
							Order struct {
								Key int `json:"o_orderkey"`
							}
						}
					}
				}
				if err := json.Unmarshal(record.Value, &change); err != nil {
					t.Fatal(err)
				}
				row := change.Row.Row // each query has one of the two keys
				got = append(got, fmt.Sprintf("%s %d: %d", change.Op, change.Row.Rank, row.Key.Order+row.Order.Key))
			}
			slices.Sort(got)
			if !slices.Equal(got, want) {
				t.Errorf("%s, txid %d: got %q, want %q", query, i+1, got, want)
			}
		}
	}
}

package edits

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"
)

const items = 6

// opening is the time of the first order.
var opening = time.Date(2026, 3, 2, 0, 0, 0, 0, time.UTC)

type meta struct {
	At time.Time `json:"at"`
}

type order struct {
	ID       int       `json:"id"` // its offset, or that of the order that it duplicates
	Customer string    `json:"customer"`
	Units    int       `json:"units"`
	Price    float64   `json:"price"` // a multiple of 0.25, so that sums are exact
	Region   string    `json:"region"`
	Item     int       `json:"item"`
	At       time.Time `json:"at"`
	Meta     meta      `json:"meta"`
	Seconds  int64     `json:"seconds"` // At, since 1970
}

// row holds the values of a result by column. A null is left out.
type row map[string]any

// model holds the groups of each total, by its name and their key.
type model map[string]map[groupKey]*group

type groupKey struct {
	value string
	hour  time.Time
}

type group struct {
	total   int
	counted [len(optionalColumns)][]order // what each column has counted since it was added
}

// switchTo forgets the columns that a version lacks. A removed total keeps all that it has.
func (m model) switchTo(v version) {
	for _, t := range v.totals {
		if m[t.name] == nil {
			m[t.name] = map[groupKey]*group{}
		}
		for _, g := range m[t.name] {
			for k := range g.counted {
				if !t.with[k] && !t.removed {
					g.counted[k] = nil
				}
			}
		}
	}
}

// count applies an order as a version does.
func (m model) count(v version, o order) {
	for _, t := range v.totals {
		if t.removed || o.Units < t.minUnits {
			continue
		}
		key := groupKey{value: map[string]string{"customer": o.Customer, "region": o.Region, "item": strconv.Itoa(o.Item)}[t.key]}
		if t.hourly {
			key.hour = v.bounded.hourOf(o.At)
		}
		g := m[t.name][key]
		if g == nil {
			g = &group{}
			m[t.name][key] = g
		}
		g.total += o.Units * t.factor * t.lookup.weight(o)
		for k := range g.counted {
			if t.with[k] {
				g.counted[k] = append(g.counted[k], o)
			}
		}
	}
}

func (m model) rows(t total) (all []row) {
	for key, g := range m[t.name] {
		if g.total < t.minTotal || t.excludes && key.value == excludedCustomer {
			continue
		}
		r := row{t.key: key.value, "total": g.total}
		if t.hourly {
			r["window_start"] = key.hour.Format(time.RFC3339)
		}
		for k, c := range optionalColumns {
			if t.with[k] {
				r[c.name] = aggregates(g.counted[k])[c.name]
			}
		}
		all = append(all, r)
	}
	return all
}

// aggregates returns all optional columns of some orders.
func aggregates(orders []order) row {
	if len(orders) == 0 {
		return row{"n": 0, "items": 0}
	}
	var sumOfItems, paid float64
	low := orders[0].Units
	items := map[int]bool{}
	for _, o := range orders {
		sumOfItems += float64(o.Item)
		paid += o.Price
		low = min(low, o.Units)
		items[o.Item] = true
	}
	return row{"n": len(orders), "mean": sumOfItems / float64(len(orders)), "low": low, "paid": paid, "items": len(items)}
}

// over computes a reader from the rows that it reads.
func (r reader) over(rows []row) []row {
	var n, sum int
	for _, read := range rows {
		if total := read["total"].(int); total >= r.minTotal {
			n++
			sum += total
		}
	}
	if n == 0 {
		return nil
	}
	return []row{{"n": n, "total": sum}}
}

// canonical returns rows as sorted text, in which equal numbers of any type look the same. It leaves out the row of
// an aggregate over no rows, which only SQL has.
func canonical[R ~map[string]any](rows []R) (all []string) {
	for _, r := range rows {
		if r["total"] == nil && len(r) == 2 && fmt.Sprint(r["n"]) == "0" {
			continue
		}
		var values []string
		for _, name := range slices.Sorted(maps.Keys(r)) {
			value := fmt.Sprint(r[name])
			if number, err := strconv.ParseFloat(value, 64); err == nil {
				value = strconv.FormatFloat(number, 'g', 10, 64)
			}
			if r[name] != nil && name != "window_end" && name != "final" {
				values = append(values, name+"="+value)
			}
		}
		all = append(all, fmt.Sprint(values))
	}
	slices.Sort(all)
	return all
}

package everyday

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"strings"
)

// lateness is that of the jobs' sources.
const lateness = minute

// Expected returns the checksum of the rows that the job must have written after an input, and after the one input
// that it continues. Without a Watermark, those are the rows after a drain.
//
// It fails if an order could be late, because the result would depend on the boundaries of batches. It also fails if
// there are no rows, because a job that does nothing would then pass the check.
func (j Job) Expected(in Input) (Checksum, error) {
	var latest Millis
	for o := range all[Order](in) {
		if o.At <= latest-lateness {
			return Checksum{}, fmt.Errorf("at %d orders a second, a repeated order can be late, "+
				"so the result is not determined; raise -per-second", in.PerSecond)
		}
		latest = max(latest, o.At)
	}
	var sum Checksum
	j.model(in, func(due Millis, r Row) {
		if in.Watermark == 0 || due <= in.Watermark {
			sum.add(r)
		}
	})
	if sum.Rows == 0 {
		return Checksum{}, fmt.Errorf("%s has no rows for %d orders, so its result cannot be checked; send more",
			j.Name, in.From+in.Orders)
	}
	return sum, nil
}

// emitter takes a row of a result, and the watermark that it waits for.
type emitter func(due Millis, r Row)

// atOnce is the due time of a row that waits for no watermark.
const atOnce Millis = 0

// all yields the records of one type, beginning with those of the input that in continues.
func all[T Record](in Input) iter.Seq[T] {
	parts := []Input{in}
	if in.From > 0 {
		earlier := in
		earlier.From = 0
		earlier.Watermark = 0
		earlier.Orders = in.From
		parts = []Input{earlier, in}
	}
	return func(yield func(T) bool) {
		for _, part := range parts {
			for r := range part.Records() {
				if v, ok := r.(T); ok && !yield(v) {
					return
				}
			}
		}
	}
}

func regions(in Input) map[string]string {
	byCustomer := map[string]string{}
	for c := range in.AllCustomers() {
		byCustomer[c.ID] = c.Region
	}
	return byCustomer
}

// grouped returns the orders of each key, sorted by time.
func grouped(in Input, key func(Order) string) map[string][]Order {
	groups := map[string][]Order{}
	for o := range all[Order](in) {
		groups[key(o)] = append(groups[key(o)], o)
	}
	for _, orders := range groups {
		slices.SortFunc(orders, func(a, b Order) int { return cmp.Compare(a.At, b.At) })
	}
	return groups
}

func customerOf(o Order) string { return o.Customer }
func productOf(o Order) string  { return o.Product }

// between returns those of the sorted orders whose time is at least from and less than to.
func between(orders []Order, from, to Millis) []Order {
	compare := func(o Order, at Millis) int { return cmp.Compare(o.At, at) }
	first, _ := slices.BinarySearchFunc(orders, from, compare)
	end, _ := slices.BinarySearchFunc(orders, to, compare)
	return orders[first:end]
}

// windows yields the start and the orders of each sliding window that has any of the sorted orders.
func windows(orders []Order, slide, length Millis) iter.Seq2[Millis, []Order] {
	return func(yield func(Millis, []Order) bool) {
		last := orders[len(orders)-1].At
		for start := orders[0].At/slide*slide - length; start <= last; start += slide {
			inside := between(orders, start, start+length)
			if len(inside) > 0 && !yield(start, inside) {
				return
			}
		}
	}
}

func total(orders []Order) (cents Whole) {
	for _, o := range orders {
		cents += o.Cents
	}
	return cents
}

func route(in Input, emit emitter) {
	for o := range all[Order](in) {
		if o.Cents >= 5000 {
			gross := Hundredths(o.Cents * 125)
			channel := strings.ToUpper(o.Channel)
			emit(atOnce, Row{ID: o.ID, Customer: o.Customer, Gross: gross, Channel: channel, At: o.At})
		}
	}
}

func enrich(in Input, emit emitter) {
	region := regions(in)
	for o := range all[Order](in) {
		emit(atOnce, Row{ID: o.ID, Cents: o.Cents, Region: region[o.Customer]})
	}
}

// hourly never forgets an id. A repeated order has the time of the first, so it is always within the job's hour.
func hourly(in Input, emit emitter) {
	region := regions(in)
	seen := map[string]bool{}
	sums := map[Row]Whole{}
	for o := range all[Order](in) {
		if !seen[o.ID] {
			seen[o.ID] = true
			sums[Row{WindowStart: o.At - o.At%(10*minute), Region: region[o.Customer]}] += o.Cents
		}
	}
	for row, cents := range sums {
		row.Cents = cents
		emit(row.WindowStart+10*minute, row)
	}
}

func unpaid(in Input, emit emitter) {
	paid := map[string][]Millis{}
	for p := range all[Payment](in) {
		paid[p.Order] = append(paid[p.Order], p.At)
	}
	for o := range all[Order](in) {
		inTime := func(at Millis) bool { return o.At <= at && at <= o.At+30*minute }
		if !slices.ContainsFunc(paid[o.ID], inTime) {
			emit(o.At+30*minute, Row{ID: o.ID, Customer: o.Customer, Cents: o.Cents})
		}
	}
}

func sessions(in Input, emit emitter) {
	for customer, orders := range grouped(in, customerOf) {
		for len(orders) > 0 {
			n := 1
			for n < len(orders) && orders[n].At-orders[n-1].At < 10*minute {
				n++
			}
			row := Row{Customer: customer, Began: orders[0].At, Orders: int64(n), Cents: total(orders[:n])}
			emit(orders[n-1].At+10*minute, row)
			orders = orders[n:]
		}
	}
}

func buyers(in Input, emit emitter) {
	for product, orders := range grouped(in, productOf) {
		for start, inside := range windows(orders, 5*minute, 30*minute) {
			customers := map[string]bool{}
			for _, o := range inside {
				customers[o.Customer] = true
			}
			emit(start+30*minute, Row{WindowStart: start, Product: product, Buyers: int64(len(customers))})
		}
	}
}

// velocity includes both ends of the ten minutes, as a RANGE in SQL does.
func velocity(in Input, emit emitter) {
	for customer, orders := range grouped(in, customerOf) {
		for _, o := range orders {
			spent := total(between(orders, o.At-10*minute, o.At+1))
			if spent > 500_000 || strings.HasSuffix(customer, "00") {
				emit(o.At, Row{ID: o.ID, Customer: customer, Spent: spent})
			}
		}
	}
}

// hop returns the model for windows of some hours.
func hop(hours int) func(Input, emitter) {
	length := Millis(hours) * 60 * minute
	return func(in Input, emit emitter) {
		for product, orders := range grouped(in, productOf) {
			for start, inside := range windows(orders, minute, length) {
				if len(inside) > 420*hours || strings.HasPrefix(product, "sku-7") {
					row := Row{WindowStart: start, Product: product, Orders: int64(len(inside)), Cents: total(inside)}
					emit(start+length, row)
				}
			}
		}
	}
}

func view(in Input, emit emitter) {
	for product, orders := range grouped(in, productOf) {
		emit(atOnce, Row{Product: product, Orders: int64(len(orders)), Cents: total(orders)})
	}
}

//go:build record

package compat

import (
	"fmt"
	"math/rand/v2"
	"time"
)

// The generated input files. Period 0 is stored, period 1 may be stored or recorded, and period 2 is read on resuming.
const (
	eventsA  = "in/events-a.jsonl"
	eventsB  = "in/events-b.jsonl"
	payments = "in/payments.jsonl"
	users    = "in/users.jsonl"

	items    = "in/items.jsonl"
	shops    = "in/shops.jsonl"
	sales    = "in/sales.jsonl"
	rates    = "in/rates.jsonl"
	captured = "in/debezium.jsonl"
)

// input holds the content of files by their names.
type input map[string][]byte

func (in input) add(file, format string, args ...any) {
	in[file] = fmt.Appendf(in[file], format+"\n", args...)
}

func generate(period int) input {
	in := input{}
	in.events(period)
	in.items(period)
	in.sales(period)
	in.captured(period)
	return in
}

var epoch = time.Date(2026, 1, 1, 10, 0, 0, 0, time.UTC)

func atMinute(m int) string { return epoch.Add(time.Duration(m) * time.Minute).Format(time.RFC3339) }

// shopOf puts four of five rows into the shop s0.
func shopOf(n int) string {
	if n%5 != 0 {
		return "s0"
	}
	return fmt.Sprint("s", 1+n/5%3)
}

// items adds the changes of the tables of items and shops. After period 0, they update, move and delete stored rows at
// both ends and in the middle of every order, and change the shops that the stored items are joined with.
func (in input) items(period int) {
	const stored = 160
	price := func(id int) int { return 1 + id*379%997 }
	set := func(id int, shop string, price int) {
		in.add(items, `{"id":%d,"shop":%q,"price":%d,"amount":"%d.%02d","ratio":%g,"gone":false,"at":%q}`,
			id, shop, price, price/3, id%100, float64(price)/7, atMinute(300*period+id))
	}
	remove := func(id int) {
		in.add(items, `{"id":%d,"shop":"","price":0,"amount":"0","ratio":0,"gone":true,"at":%q}`, id, atMinute(300*period+id))
	}
	shop := func(name string, fee int, gone bool) {
		in.add(shops, `{"shop":%q,"fee":%d,"gone":%t,"at":%q}`, name, fee, gone, atMinute(240+100*period))
	}
	for id := 1; id <= stored; id++ {
		switch {
		case period == 0:
			set(id, shopOf(id), price(id))
		case period == 1 && price(id) > 950:
			remove(id)
		case period == 1 && id%16 == 1:
			set(id, shopOf(id), 1000+id)
		case period == 1:
		case price(id) > 800 || price(id) < 60 || id > 70 && id < 90 || id > 155:
			remove(id)
		case id%7 == 0:
			set(id, shopOf(id+1), price(id))
		case id%8 == 1:
			set(id, shopOf(id), price(id)/2)
		}
	}
	if period == 0 {
		set(3, "s0", 444)
		remove(4)
		shop("s0", 2, false)
		shop("s1", 3, false)
		shop("s8", 5, false)
		return
	}
	set(stored+period, "s0", 500)
	shop("s0", 7, false)
	shop("s1", 0, true)
	shop("s2", 11, false)
}

// sales adds a sale for each minute, and the rates that they look up. The stored rates end two hours before the stored
// sales, which therefore wait. Some of the later sales are old, and look up the stored history.
func (in input) sales(period int) {
	sale := func(id, minute int) {
		in.add(sales, `{"id":%d,"shop":%q,"item":%d,"n":%d,"at":%q}`, id, shopOf(id), id*37%(150+10*period), 1+id%9, atMinute(minute))
	}
	first, last, firstRate, lastRate := 0, 240, 0, 120
	if period > 0 {
		first, last, firstRate, lastRate = 240, 400, 120, 390
		for i := range 6 {
			sale(1000+i, 3+20*i)
		}
	}
	for minute := first; minute < last; minute++ {
		sale(1+minute, minute)
	}
	for minute := firstRate; minute < lastRate; minute += 1 + 4*period {
		in.add(rates, `{"shop":%q,"rate":%d,"at":%q}`, shopOf(minute), 1+minute*7%31, atMinute(minute))
	}
}

// captured adds Debezium's events for a PostgreSQL table, one transaction each. The later ones begin with repeats from
// a restarted connector, and include updates that do not send the stored note again.
func (in input) captured(period int) {
	const unchanged = "__debezium_unavailable_value"
	event := func(n int, op, before, after string) {
		lsn, ms := 5000+100*n, epoch.UnixMilli()+int64(1000*n)
		in.add(captured, `{"before":%s,"after":%s,"source":{"connector":"postgresql","ts_ms":%d,"snapshot":"false",`+
			`"db":"shop","sequence":"[\"%d\",\"%d\"]","schema":"public","table":"items","txId":%d,"lsn":%d},"op":%q,"ts_ms":%d}`,
			before, after, ms, lsn-50, lsn, 700+n, lsn, op, ms+5)
	}
	row := func(id, price int, note string) string {
		return fmt.Sprintf(`{"id":%d,"price":%d,"note":%q}`, id, price, note)
	}
	key := func(id int) string { return row(id, 0, "") }
	updates := func(from, to int) {
		for n := from; n < to; n++ { // the second ten update the same rows as the first
			event(n, "u", "null", row(1+n%10*13, 1000+n, unchanged))
		}
	}
	if period == 0 {
		event(1, "c", "null", row(900, 1, "truncated"))
		event(2, "t", "null", "null")
		for id := 1; id <= 130; id++ {
			event(10+id, "c", "null", row(id, id*379%997, fmt.Sprint("note ", id)))
		}
		event(150, "d", key(2), "null")
		updates(200, 220)
		return
	}
	updates(200, 210)
	for id := 3; id <= 130; id += 13 {
		event(300+id, "u", "null", row(id, id, unchanged))
		event(301+id, "d", key(id+1), "null")
	}
	event(500, "d", key(7), "null") // a change of the key
	event(500, "c", "null", row(707, 7, "note 7"))
	event(501, "c", "null", row(2, 2, "again"))
}

// events adds the input for one period of 48 minutes of event time. Each file of events has 28 records, of which
// one each is malformed, has a field of the wrong type, fails in an expression, is late and lies in the future.
func (in input) events(period int) {
	random := rand.New(rand.NewPCG(uint64(period), 1))
	pick := func(choices ...string) string { return choices[random.IntN(len(choices))] }
	at := func(minute int) string {
		return time.Date(2026, 1, 1, 10, minute, random.IntN(60), 0, time.UTC).Format(time.RFC3339)
	}
	event := func(file, id, code, at string, n int) {
		in.add(file, `{"id":%q,"user":"u%d","kind":%q,"tags":%q,"code":%q,"amount":"%d.%02d","n":%d,"ratio":%g,`+
			`"note":%s,"extra":%s,"at":%q}`,
			id, random.IntN(5), pick("view", "view", "buy", "buy", "other"), pick("a", "a b", "b c"), code,
			random.IntN(90), random.IntN(100), n, float64(random.IntN(1000))/7,
			pick(`null`, `1`, `"x"`), pick("1", "0.1"), at)
	}
	for i := range 24 {
		minute := 48*period + 2*i
		for f, file := range []string{eventsA, eventsB} {
			id := fmt.Sprintf("%c%d", 'a'+f, minute)
			switch i {
			case 3:
				in.add(file, `{"id":%q,"user":`, id)
			case 9:
				in.add(file, `{"id":%q,"n":"many","at":%q}`, id, at(minute))
			case 15:
				event(file, id+"-future", "1", "2200-01-01T00:00:00Z", 1)
			case 21:
				event(file, id+"-late", "1", at(minute-90), 1)
			}
			if i == 12 {
				event(file, id, "twelve", at(minute), 0)
			} else {
				event(file, id, fmt.Sprint(i), at(minute), 1+random.IntN(9))
			}
		}
		switch i % 6 {
		case 0, 3:
			in.add(payments, `{"event":"a%d","paid":%d,"at":%q}`, minute-4, 1+random.IntN(9), at(minute))
		case 4:
			in.add(payments, `{"event":"none","paid":1,"at":%q}`, at(minute))
		case 5:
			in.add(users, `{"id":"u%d","country":%q,"closed":%t,"at":%q}`,
				random.IntN(5), pick("DE", "PT", "SE"), i == 11, at(minute))
		}
	}
	in.add(payments, `{"event":"late","paid":1,"at":%q}`, at(48*period-60))
	in.add(payments, `{"event":`)
}

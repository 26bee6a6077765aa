package main

import (
	"fmt"
	"iter"
	"math"
	"time"
)

var tables = []string{"side", "persons", "auctions", "bids"}

// The model follows that of the Nexmark benchmark.
const (
	round         = 50   // events, of which one is a person, three are auctions and the others are bids
	firstID       = 1000 // of persons and auctions
	hotEvery      = 100  // the hot person or auction changes after this many new ones
	openAuctions  = 100  // that take bids at a time
	activePersons = 1000 // that bid and sell at a time
	ahead         = 10   // an event may name one of this many future persons or auctions
	channels      = 10_000
	sideRows      = 10_000
)

var start = time.Date(2025, 3, 1, 7, 59, 45, 0, time.UTC)

// generate yields the name of a table and a record of it: first the side input, then the events in order of time.
func generate(events, rate int, seed uint64) iter.Seq2[string, string] {
	return func(yield func(table, record string) bool) {
		for i := range sideRows {
			if !yield("side", fmt.Sprintf(`{"key":%d,"value":"v%d"}`, i, i)) {
				return
			}
		}
		g := newGenerator(rate, seed)
		for i := range events {
			table, next := "bids", g.bid
			if n := i % round; n == 0 {
				table, next = "persons", g.person
			} else if n <= 3 {
				table, next = "auctions", g.auction
			}
			if !yield(table, next(start.Add(time.Duration(i*1000/rate)*time.Millisecond))) {
				return
			}
		}
	}
}

type channel struct{ name, url string }

type generator struct {
	random
	persons, auctions int // so far
	longest           int // duration of an auction, in milliseconds
	hot, others       []channel
}

func newGenerator(rate int, seed uint64) *generator {
	g := &generator{random: random(seed), longest: max(2*openAuctions*round/3*1000/rate, 1)}
	for _, name := range []string{"Apple", "Google", "Facebook", "Baidu"} {
		g.hot = append(g.hot, channel{name, g.url()})
	}
	for i := range channels {
		c := channel{fmt.Sprint("channel-", i), g.url()}
		if g.below(10) != 0 {
			c.url += fmt.Sprint("&channel_id=", g.below(math.MaxInt32))
		}
		g.others = append(g.others, c)
	}
	return g
}

func (g *generator) person(t time.Time) string {
	g.persons++
	return fmt.Sprintf(`{"id":%d,"name":"%s %s","email":"%s@%s.example","card":"%04d %04d %04d %04d",`+
		`"city":"%s","state":"%s","ts":"%s","extra":"%s"}`,
		firstID+g.persons-1, g.text(3, 6), g.text(3, 8), g.text(3, 7), g.text(3, 5),
		g.below(10_000), g.below(10_000), g.below(10_000), g.below(10_000),
		g.pick("Tucson", "Fresno", "Oakland", "Nampa", "Salem", "Eugene", "Tacoma", "Spokane", "Casper", "Laramie"),
		g.pick("AZ", "CA", "ID", "OR", "WA", "WY"), stamp(t), g.text(110, 165))
}

func (g *generator) auction(t time.Time) string {
	seller, initial := hotOf(g.persons), g.price()
	if g.below(4) == 0 {
		seller = g.recent(g.persons, activePersons)
	}
	g.auctions++
	expires := t.Add(time.Duration(1+g.below(g.longest)) * time.Millisecond)
	return fmt.Sprintf(`{"id":%d,"item":"%s","description":"%s","initial":%d,"reserve":%d,"ts":"%s","expires":"%s",`+
		`"seller":%d,"category":%d,"extra":"%s"}`,
		firstID+g.auctions-1, g.text(3, 20), g.text(3, 100), initial, initial+g.price(), stamp(t), stamp(expires),
		firstID+seller, 10+g.below(5), g.text(310, 465))
}

func (g *generator) bid(t time.Time) string {
	auction := hotOf(g.auctions)
	bidder := hotOf(g.persons) + 1
	c := g.hot[g.below(len(g.hot))]
	if g.below(2) == 0 {
		auction = g.recent(g.auctions, openAuctions)
	}
	if g.below(4) == 0 {
		bidder = g.recent(g.persons, activePersons)
	}
	if g.below(2) == 0 {
		c = g.others[g.below(channels)]
	}
	return fmt.Sprintf(`{"auction":%d,"bidder":%d,"price":%d,"channel":"%s","url":"%s","ts":"%s","extra":"%s"}`,
		firstID+auction, firstID+bidder, g.price(), c.name, c.url, stamp(t), g.text(54, 82))
}

// hotOf returns the person or auction, of count so far, that gets most of the events.
func hotOf(count int) int { return (count - 1) / hotEvery * hotEvery }

func stamp(t time.Time) string { return t.Format("2006-01-02T15:04:05.000Z") }

// random is SplitMix64, so that the data does not depend on the version of Go.
type random uint64

func (r *random) next() uint64 {
	*r += 0x9e3779b97f4a7c15
	z := uint64(*r)
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return z ^ z>>31
}

func (r *random) below(n int) int         { return int(r.next() % uint64(n)) }
func (r *random) pick(s ...string) string { return s[r.below(len(s))] }

// price is uniform over the orders of magnitude from 100 to 100 million.
func (r *random) price() int {
	return int(math.Round(100 * math.Pow(1e6, float64(r.next()>>11)/(1<<53))))
}

// text returns from lo to hi letters.
func (r *random) text(lo, hi int) []byte {
	b := make([]byte, lo+r.below(hi-lo+1))
	for i := range b {
		b[i] = 'a' + byte(r.below(26))
	}
	return b
}

// recent returns one of the last span of count things, or one of the next.
func (r *random) recent(count, span int) int {
	span = min(span, count)
	return count - span + r.below(span+ahead)
}

func (r *random) url() string {
	return fmt.Sprintf("https://www.example.com/%s/%s/%s/item.htm?query=1", r.text(3, 5), r.text(3, 5), r.text(3, 5))
}

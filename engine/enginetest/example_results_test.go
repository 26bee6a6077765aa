package enginetest_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"

	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/engine/enginetest"
	"github.com/tridentd/tridentd/sink/sqlsink"
)

type Bid struct {
	Item, Bidder string
	Cents        int64
}

var offers = engine.NewKeyedMap[string, int64]("offers", "item")

// Auction ranks the bids for each item, keeps each bidder's last offers, and writes all bids to a database.
func Auction() *engine.Pipeline {
	p := engine.New("auction")
	bids := engine.From(p, "bids", file.Paths("bids.jsonl"), codec.JSON[Bid]())
	keepResults(bids)
	engine.To(bids, "archive", sqlsink.SQLite[Bid]("auction.db", "bids", "item", "bidder", "cents"))
	return p
}

func keepResults(bids engine.Stream[Bid]) {
	byItem := engine.GroupRows(engine.Inserts(bids), func(b Bid) string { return b.Item }, "item")
	engine.TopN(byItem, "best", 2, engine.Descending(func(b Bid) int64 { return b.Cents }))

	byBidder := engine.GroupBy(bids, func(b Bid) string { return b.Bidder }, "bidder")
	bidders, _ := engine.UpdateByKey(byBidder, "bidders", func(k *engine.Keyed[string, int64, Bid], b Bid) error {
		offers.Of(k).Set(b.Item, b.Cents)
		return nil
	})
	bidders.Maps(offers)
}

var bids = []enginetest.Input{
	{"bids": {`{"item":"lamp","bidder":"ann","cents":100}`, `{"item":"vase","bidder":"ann","cents":70}`}},
	{"bids": {`{"item":"lamp","bidder":"bob","cents":120}`, `{"item":"lamp","bidder":"ann","cents":150}`}},
}

func ExampleRankings() {
	t := new(exampleT) // in a test, use its *testing.T
	defer t.finish()

	result := enginetest.Run(t, Auction(), bids...)
	fmt.Println(enginetest.Rankings[string, Bid](result, "best"))
	// Output:
	// map[lamp:[{1 {lamp ann 150}} {2 {lamp bob 120}}] vase:[{1 {vase ann 70}}]]
}

func ExampleMaps() {
	t := new(exampleT) // in a test, use its *testing.T
	defer t.finish()

	result := enginetest.Run(t, Auction(), bids...)
	fmt.Println(enginetest.Maps[string, string, int64](result, "bidders.offers"))
	// Output:
	// map[ann:map[lamp:150 vase:70] bob:map[lamp:120]]
}

// The database is not opened.
func ExampleSent() {
	t := new(exampleT) // in a test, use its *testing.T
	defer t.finish()

	result := enginetest.Run(t, Auction(), bids...)
	fmt.Println("all:", enginetest.Sent[Bid](result, "archive"))
	fmt.Println("batch 2:", enginetest.SentIn[Bid](result, "archive", 2))
	// Output:
	// all: [{lamp ann 100} {vase ann 70} {lamp bob 120} {lamp ann 150}]
	// batch 2: [{lamp bob 120} {lamp ann 150}]
}

// bestBids is a handler of the program. In production, h is the result of engine.Start.
func bestBids(h *engine.Handle) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		best, txid, err := engine.ReadRanking[Bid](r.Context(), h, "best", r.FormValue("item"))
		if err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintln(w, "txid", txid, best)
	}
}

func ExampleResult_Handle() {
	t := new(exampleT) // in a test, use its *testing.T
	defer t.finish()

	result := enginetest.Run(t, Auction(), bids...)
	for _, h := range []*engine.Handle{result.At(1).Handle(), result.Handle()} {
		response := httptest.NewRecorder()
		bestBids(h).ServeHTTP(response, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/?item=lamp", nil))
		fmt.Print(response.Body)
	}
	// Output:
	// txid 1 [{1 {lamp ann 100}}]
	// txid 2 [{1 {lamp ann 150}} {2 {lamp bob 120}}]
}

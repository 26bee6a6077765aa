package agg_test

import (
	"encoding/json"
	"math"
	"testing"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/decimal"
)

func TestAccumulatorsMarshalTheirResults(t *testing.T) {
	type all struct {
		Count    agg.Counter
		Sum      agg.Sum[int64]
		Money    agg.Sum[decimal.Decimal]
		Mean     agg.Mean[int]
		Min      agg.Min[string]
		Max      agg.Max[float64]
		MinBy    agg.MinBy[string, int]
		MaxBy    agg.MaxBy[string, int]
		First    agg.First[string]
		Last     agg.Last[[]int]
		Distinct agg.Distinct[string]
		Quantile agg.Quantile[int] `trident:",p=0.5"`
		Variance agg.Variance[int]
		StdDev   agg.StdDev[int]
		Collect  agg.Collect[int]
		FirstN   agg.FirstN[int]        `trident:",n=3"`
		LastN    agg.LastN[int]         `trident:",n=3"`
		Top      agg.Top[int]           `trident:",k=3"`
		TopBy    agg.TopBy[string, int] `trident:",k=3"`
	}
	var a all
	check := func(want string) {
		t.Helper()
		if got, err := json.Marshal(a); err != nil || string(got) != want {
			t.Errorf("got  %s, %v\nwant %s", got, err, want)
		}
	}
	check(`{"Count":0,"Sum":null,"Money":null,"Mean":null,"Min":null,"Max":null,"MinBy":null,"MaxBy":null,` +
		`"First":null,"Last":null,"Distinct":0,"Quantile":null,"Variance":null,"StdDev":null,` +
		`"Collect":[],"FirstN":[],"LastN":[],"Top":[],"TopBy":[]}`)
	price, err := decimal.Parse("1.25")
	if err != nil {
		t.Fatal(err)
	}
	table := agg.Fields(func(a *all, i int) {
		s := "abc"[i : i+1]
		a.Count.Inc()
		a.Sum.Add(int64(i))
		a.Money.Add(price)
		a.Mean.Add(i)
		a.Min.Add(s)
		a.Max.Add(math.Inf(1))
		a.MinBy.Add(s, i)
		a.MaxBy.Add(s, i)
		a.First.Add(s)
		a.Last.Add([]int{i})
		a.Distinct.Add(s)
		a.Quantile.Add(0)
		a.Variance.Add(2 * i)
		a.StdDev.Add(2 * i)
		a.Collect.Add(i)
		a.FirstN.Add(i)
		a.LastN.Add(i)
		a.Top.Add(i)
		a.TopBy.Add("x", i)
	}).NewTable()
	slot := table.New()
	for i := range 3 {
		if err := table.Add(slot, i); err != nil {
			t.Fatal(err)
		}
	}
	if err := agg.DecodeInto(table.Append(nil, slot), &a); err != nil {
		t.Fatal(err)
	}
	check(`{"Count":3,"Sum":3,"Money":"3.75","Mean":1,"Min":"a","Max":"+Inf","MinBy":"a","MaxBy":"c",` +
		`"First":"a","Last":[2],"Distinct":3,"Quantile":0,"Variance":4,"StdDev":2,` +
		`"Collect":[0,1,2],"FirstN":[0,1,2],"LastN":[0,1,2],"Top":[2,1,0],"TopBy":[{"Value":"x","Weight":2}]}`)
}

func TestAccumulatorsMarshalNonFiniteFloatsAsStrings(t *testing.T) {
	type all struct {
		Max     agg.Max[float32]
		Collect agg.Collect[float64]
		FirstN  agg.FirstN[float32]        `trident:",n=1"`
		LastN   agg.LastN[float64]         `trident:",n=1"`
		Top     agg.Top[float64]           `trident:",k=1"`
		TopBy   agg.TopBy[string, float64] `trident:",k=1"`
	}
	table := agg.Fields(func(a *all, inf float64) {
		a.Max.Add(float32(inf))
		a.Collect.Add(1.5)
		a.Collect.Add(math.NaN())
		a.FirstN.Add(float32(inf))
		a.LastN.Add(-inf)
		a.Top.Add(inf)
		a.TopBy.Add("x", inf)
	}).NewTable()
	slot := table.New()
	if err := table.Add(slot, math.Inf(1)); err != nil {
		t.Fatal(err)
	}
	var a all
	if err := agg.DecodeInto(table.Append(nil, slot), &a); err != nil {
		t.Fatal(err)
	}
	const want = `{"Max":"+Inf","Collect":[1.5,"NaN"],"FirstN":["+Inf"],"LastN":["-Inf"],"Top":["+Inf"],` +
		`"TopBy":[{"Value":"x","Weight":"+Inf"}]}`
	if got, err := json.Marshal(a); err != nil || string(got) != want {
		t.Errorf("got  %s, %v\nwant %s", got, err, want)
	}
}

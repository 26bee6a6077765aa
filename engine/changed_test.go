package engine_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/gen"
	"github.com/tridentd/tridentd/engine"
)

// runMean computes the mean length of a source's records, as numbers of type N.
func runMean[N int | float64](t *testing.T, dir string, records int64) error {
	t.Helper()
	p := engine.New("mean")
	source := gen.New(gen.Config{Count: records, Partitions: 1, Make: func(_ *batch.Rand, _ int32, n int64, r *batch.Record) {
		r.Value = fmt.Append(r.Value, n)
	}})
	all := engine.GroupBy(engine.From(p, "in", source, codec.String()), func(string) string { return "all" }, "what")
	engine.Aggregate(all, "lengths", agg.MeanOf("mean", func(s string) N { return N(len(s)) }))
	h, err := engine.Start(t.Context(), p, engine.Options{DataDir: dir, UntilCaughtUp: true})
	if err != nil {
		return err
	}
	return h.Wait()
}

func TestMeanOfAnotherTypeIsRefusedBeforeItDamagesTheStore(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := runMean[float64](t, dir, 5); err != nil {
		t.Fatal(err)
	}
	err := runMean[int](t, dir, 10)
	if batch.CodeOf(err) != batch.CodePlanChanged || !strings.Contains(err.Error(), "the type of an aggregate's argument") {
		t.Fatalf("with integers: %v", err)
	}
	if err := runMean[float64](t, dir, 10); err != nil {
		t.Errorf("with floats again: %v", err)
	}
}

// grade has no valid zero value.
type grade struct{ letter string }

func (g grade) MarshalText() ([]byte, error) {
	if g.letter == "" {
		return nil, errors.New("no grade")
	}
	return []byte(g.letter), nil
}

func (g *grade) UnmarshalText(text []byte) error { g.letter = string(text); return nil }

func TestCombineStartsWithATypeWhoseZeroValueCannotBeEncoded(t *testing.T) {
	t.Parallel()
	type best struct{ Grade grade }
	p := engine.New("grades")
	source := gen.New(gen.Config{Count: 3, Partitions: 1, Make: func(_ *batch.Rand, _ int32, n int64, r *batch.Record) {
		r.Value = append(r.Value, "CAB"[n])
	}})
	all := engine.GroupBy(engine.From(p, "in", source, codec.String()), func(string) string { return "all" }, "what")
	engine.Aggregate(all, "best", agg.Combine("best", func(s string) best { return best{grade{s}} },
		func(a, b best) best { return best{grade{min(a.Grade.letter, b.Grade.letter)}} }))
	h, err := engine.Start(t.Context(), p, engine.Options{DataDir: t.TempDir(), UntilCaughtUp: true})
	if err == nil {
		err = h.Wait()
	}
	if err != nil {
		t.Fatal(err)
	}
}

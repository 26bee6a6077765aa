package sqldiff

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"regexp"
	"runtime/debug"
	"testing"

	"github.com/tridentd/tridentd/spec"
)

var operand = regexp.MustCompile(`r\d+\.\w+|\b\d+\b|\bc\d\b|\b[abce] r\d+`)

// The binder continues after a mistake, so every part of it must take values and relations that are missing.
func TestMistakesAreProblems(t *testing.T) {
	t.Parallel()
	wrong := []string{"nope", "r1.nope", "nope r1", "NULL", "'x'", "count(*)", "rank() OVER ()", "(SELECT 1, 2)", "r1.*", "unnest(nope)", "1"}
	refused := 0
	for seed := *first; seed < *first+max(*seeds, 300); seed++ {
		r := rand.New(rand.NewPCG(seed, 2))
		views := newViews(r, 1)
		text := views[0].query
		if places := operand.FindAllStringIndex(text, -1); places != nil {
			at := places[r.IntN(len(places))]
			views[0].query = text[:at[0]] + wrong[r.IntN(len(wrong))] + text[at[1]:]
		}
		err := load(pipelineFile(views))
		if _, ok := errors.AsType[spec.Problems](err); ok {
			refused++
		} else if err != nil {
			t.Errorf("seed %d: %s\n%v", seed, views[0].query, err)
		}
	}
	if refused == 0 {
		t.Error("no query has a mistake")
	}
}

func load(text string) (err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("panic: %v\n%s", cause, debug.Stack())
		}
	}()
	p, err := spec.Parse("p.sql", []byte(text), spec.Options{})
	if err == nil {
		_, err = p.Plan()
	}
	return err
}

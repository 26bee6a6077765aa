package userfuncs

import (
	"encoding/json"
	"errors"
	"go/ast"
	"go/doc"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/operate/scripted"
)

// onePoison has the poison at offset 2 of partition 1.
func onePoison() [][]event {
	return [][]event{
		{{Key: "ann", N: 1, Second: 1}, {Key: "bob", N: 2, Second: 2, Partition: 1}},
		{
			{Key: "ann", N: 3, Second: 3},
			{Key: "ann", N: 4, Second: 4, Partition: 1},
			{Key: "ann", N: poison, Second: 5, Partition: 1},
			{Key: "bob", N: 6, Second: 6, Partition: 1},
		},
		{{Key: "ann", N: 7, Second: 7, Partition: 1}},
	}
}

func pipeline(policy engine.Policy, attach func(stream)) *engine.Pipeline {
	p := engine.New("test", engine.OnBadRecord(policy))
	attach(events(p))
	return p
}

func TestEachFunctionFollowsThePolicy(t *testing.T) {
	for i, u := range slices.Concat(onRecords, onKeys) {
		t.Run(u.name, func(t *testing.T) {
			build := func(policy engine.Policy) *engine.Pipeline { return pipeline(policy, u.attach) }
			followsPolicy(t, build, u.attach, i < len(onRecords))
		})
	}
	t.Run("EventTime", func(t *testing.T) {
		followsPolicy(t, func(policy engine.Policy) *engine.Pipeline {
			p := engine.New("test", engine.OnBadRecord(policy))
			keep(engine.From(p, "in", source(), codec.JSON[event]()).EventTime(badTime, time.Minute))
			return p
		}, keep, true)
	})
	t.Run("Decode", func(t *testing.T) {
		followsPolicy(t, func(policy engine.Policy) *engine.Pipeline {
			p := engine.New("test", engine.OnBadRecord(policy))
			keep(engine.From[event](p, "in", source(), badDecoder{codec.JSON[event]()}).EventTime(timeOf, time.Minute))
			return p
		}, keep, true)
	})
}

// followsPolicy checks that Stop names the poison, and that Skip has the results of expected without the poison.
func followsPolicy(t *testing.T, build func(engine.Policy) *engine.Pipeline, expected func(stream), hasRecord bool) {
	const cause = "unlucky (at run_test.go:"
	err := run(t, build(engine.Stop), onePoison()).err
	mustMention(t, err, cause, "OnBadRecord")
	stop, _ := errors.AsType[*batch.Error](err)
	located := stop.Partition.Source == "in" && stop.Partition.Number == 1 && stop.Offset == 2
	if stop.Code != batch.CodeBadRecord || stop.Op == "" || located != hasRecord {
		t.Errorf("Stop: %v", err)
	}
	if !hasRecord {
		mustMention(t, err, "key ", "ann")
	}

	skipped := run(t, build(engine.Skip), onePoison())
	skipped.mustEqual(run(t, pipeline(engine.Stop, func(s stream) { expected(good(s)) }), onePoison()))
	bad := skipped.bad()
	if len(bad) == 0 || hasRecord && len(bad) > 1 {
		t.Errorf("Skip has rejected %v", bad)
	}
	for _, r := range bad {
		named := r.location == "in/1@2" || !hasRecord && strings.Contains(r.key, "ann")
		if !named || r.step != stop.Op || !strings.Contains(r.cause, cause) {
			t.Errorf("Skip has rejected %+v", r)
		}
	}
}

type badDecoder struct{ codec.Decoder[event] }

func (d badDecoder) New() codec.Decode[event] { return d }
func (badDecoder) Begin([]string) error       { return nil }

func (badDecoder) Decode(r *batch.Record, into *event) error {
	err := json.Unmarshal(r.Value, into)
	check(*into)
	return err
}

func TestAConditionHasThePolicyOfItsJoin(t *testing.T) {
	o := run(t, pipeline(engine.Stop, func(s stream) {
		keepRows(match(s).Where(func(a, _ event) bool { return badTrue(a) }).Inner("x").OnBadRecord(engine.Skip))
	}), onePoison())
	if o.err != nil || len(o.bad()) == 0 {
		t.Errorf("error %v, rejected %v", o.err, o.bad())
	}
}

func TestAStaticTableStopsAtItsRow(t *testing.T) {
	for name, declare := range map[string]func(*engine.Pipeline){
		"key":     func(p *engine.Pipeline) { engine.Static(p, "t", source(), codec.JSON[event](), badKey) },
		"decoder": func(p *engine.Pipeline) { engine.Static(p, "t", source(), badDecoder{codec.JSON[event]()}, keyOf) },
	} {
		t.Run(name, func(t *testing.T) {
			p := pipeline(engine.Skip, keep)
			declare(p)
			o := prepare(t, p, onePoison())
			o.plan.Statics[0].Open = scripted.OpenTable("t", nil, []batch.Record{
				{Value: must(json.Marshal(event{Key: "ann"}))},
				{Value: must(json.Marshal(event{Key: "bob", N: poison})), Offset: 1},
			})
			mustMention(t, o.run(scripted.Circumstances{}).err, "load table t", "offset 1", "unlucky")
		})
	}
}

func TestAPersistStopsAtItsPartition(t *testing.T) {
	o := run(t, pipeline(engine.Skip, func(s stream) {
		engine.PartitionPersist(s, "x", func(_ *engine.Batch, all []event, _ *engine.KV[string, int64]) error {
			for _, e := range all {
				check(e)
			}
			return nil
		})
	}), onePoison())
	mustMention(t, o.err, "persist x", "offsets [1,4)", "unlucky")
}

// A new operator that takes a function must be added to the lists.
func TestTheListsHaveEachFunction(t *testing.T) {
	listed := []string{
		"Stream.EventTime", "Static", "PartitionPersist", "PartitionPersistEmit", // tested above
		"Apply", "Stream.Apply", "Query", "NewMetrics", "MergeAll", "Convert", "ConvertKeyed", // their functions do not run in batches
	}
	for _, u := range slices.Concat(onRecords, onKeys) {
		listed = append(listed, strings.Fields(u.name)[0])
	}
	isFunction := func(param *ast.Field) bool {
		_, is := param.Type.(*ast.FuncType)
		return is
	}
	for _, f := range slices.Concat(exportsOf("engine"), exportsOf("agg")) {
		name := f.Name
		if receiver, _, _ := strings.Cut(strings.TrimPrefix(f.Recv, "*"), "["); receiver != "" {
			name = receiver + "." + name
		}
		if slices.ContainsFunc(f.Decl.Type.Params.List, isFunction) && !slices.Contains(listed, name) {
			t.Errorf("%s takes a function, and is in neither onRecords nor onKeys", name)
		}
	}
}

func exportsOf(pkg string) []*doc.Func {
	set := token.NewFileSet()
	var files []*ast.File
	for _, path := range must(filepath.Glob("../../../" + pkg + "/*.go")) {
		files = append(files, must(parser.ParseFile(set, path, nil, 0)))
	}
	docs := must(doc.NewFromFiles(set, files, pkg))
	all := docs.Funcs
	for _, typ := range docs.Types {
		all = slices.Concat(all, typ.Funcs, typ.Methods)
	}
	return all
}

package mem_test

import (
	"reflect"
	"testing"

	"github.com/tridentd/tridentd/internal/base/mem"
)

type laidOut struct {
	Flag  bool
	Inner struct {
		Text string
		N    int64
	}
	Next *laidOut
}

func TestLayoutWritesNestedFields(t *testing.T) {
	layout := mem.LayoutOf(reflect.TypeFor[laidOut]())
	layout.Add(1, 1)
	layout.Add(1, 0)
	layout.Add(0)
	var got laidOut
	fields := layout.In(reflect.ValueOf(&got).Elem())
	fields.At(0).SetInt64(-7)
	fields.At(1).SetText("text")
	fields.At(2).SetBool(true)
	if !got.Flag || got.Inner.Text != "text" || got.Inner.N != -7 || got.Next != nil {
		t.Errorf("got %+v", got)
	}
}

func TestLayoutRefusesOtherMemory(t *testing.T) {
	layout := mem.LayoutOf(reflect.TypeFor[laidOut]())
	layout.Add(2)
	variable := reflect.ValueOf(new(laidOut)).Elem()
	for name, misuse := range map[string]func(){
		"another type":             func() { layout.In(variable.Field(1)) },
		"another type parameter":   func() { mem.Typed[int64](layout) },
		"no address":               func() { layout.In(reflect.ValueOf(laidOut{})) },
		"another kind":             func() { layout.In(variable).At(0).SetInt64(1) },
		"a path through a pointer": func() { layout.Add(2, 0) },
		"the zero layout":          func() { new(mem.Layout).In(variable) },
	} {
		t.Run(name, func(t *testing.T) {
			defer func() {
				if recover() == nil {
					t.Error("it has not panicked")
				}
			}()
			misuse()
		})
	}
}

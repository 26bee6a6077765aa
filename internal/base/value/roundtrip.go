package value

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/tridentd/tridentd/internal/base/jsontag"
	"github.com/tridentd/tridentd/internal/base/mem"
)

// This file checks that a value which a user's marshaler has written comes back.

// methodPair writes and reads a type that has a marshaler.
type methodPair struct {
	write  func(reflect.Value) ([]byte, error)
	read   func([]byte, reflect.Value) error
	oneWay bool  // it has no unmarshaler, so the marshaler may be a mask
	origin []int // the embedded field that the marshaler belongs to, or nil
	// samples returns inputs with sampleSecret that the unmarshaler of a type may take.
	samples func(reflect.Type) [][]byte

	mayBeUnreadable bool // see Displayed
}

// recoverMethod turns the panic of a user's method into an error. It must be deferred.
func recoverMethod(err *error) {
	switch r := recover().(type) {
	case nil:
	case error:
		*err = fmt.Errorf("panic: %w", r)
	default:
		*err = fmt.Errorf("panic: %v", r)
	}
}

// check returns an error if the bytes that were written for v cannot be read, or if the value keeps changing. A pair of
// methods may change it in the first round trip, as by rounding or by applying a default, but the unmarshaler may not
// erase a part. If exact is set, the pair may only mask strings and replace zeros. Only the errors of exact show values,
// because the others reach logs and dead letters.
func (p methodPair) check(v reflect.Value, written []byte, exact bool) error {
	back := reflect.New(v.Type()).Elem()
	if err := p.read(bytes.Clone(written), back); err != nil {
		if p.mayBeUnreadable {
			return nil
		}
		return fmt.Errorf("%s cannot read what its marshaler writes: %w; %s", v.Type(), err, p.remedy())
	}
	if exact && !p.oneWay {
		d := p.compare(comparer{skipsCaches: true, skipsDefaults: true}, v, back)
		if d != nil && p.masks(v.Type()) {
			d = p.compare(comparer{skipsCaches: true, skipsDefaults: true, skipsMasks: true}, v, back)
		}
		if d != nil {
			return within(d.path, fmt.Errorf("%s through the methods of %s", d, v.Type()))
		}
		return nil
	}
	again, err := p.write(back)
	if err == nil && bytes.Equal(again, written) {
		return nil
	}
	d := p.compare(comparer{skipsStrings: p.oneWay}, v, back)
	if d != nil && err == nil && !p.oneWay && p.isStable(back, again) {
		d = p.compare(*erasures(), v, back)
	}
	if d == nil {
		return nil
	}
	return within(d.path, fmt.Errorf("%s reads another value than its marshaler has written; %s", v.Type(), p.remedy()))
}

// isStable reports whether a value comes back unchanged from the bytes that were written for it.
func (p methodPair) isStable(v reflect.Value, written []byte) bool {
	back := reflect.New(v.Type()).Elem()
	if p.read(bytes.Clone(written), back) != nil {
		return false
	}
	again, err := p.write(back)
	return err == nil && (bytes.Equal(again, written) || p.compare(comparer{}, v, back) == nil)
}

// compare compares the parts that the marshaler writes.
func (p methodPair) compare(c comparer, v, back reflect.Value) *difference {
	if p.origin != nil {
		if embedded, err := v.FieldByIndexErr(p.origin); err == nil {
			return c.compare(mem.Unlocked(embedded), allocatedField(back, p.origin))
		}
	}
	return c.compare(v, back)
}

func (p methodPair) remedy() string {
	if p.oneWay {
		return fmt.Sprintf(`give it an unmarshaler, or tag its field %s:"NAME,%s"`, storeTag, rawOption)
	}
	return "correct the value or the methods"
}

// masks reports whether the marshaler provably hides a string.
func (p methodPair) masks(t reflect.Type) bool {
	return slices.ContainsFunc(p.samples(t), func(sample []byte) bool { return p.losesSecret(t, sample) })
}

// losesSecret reports whether the marshaler loses the sampleSecret that the unmarshaler has read from sample.
func (p methodPair) losesSecret(t reflect.Type, sample []byte) bool {
	v := reflect.New(t).Elem()
	if p.read(sample, v) != nil {
		return false
	}
	back := reflect.New(t).Elem()
	if written, err := p.write(v); err != nil || p.read(written, back) != nil {
		return false
	}
	d := p.compare(comparer{skipsCaches: true}, v, back)
	return d != nil && d.was.Kind() == reflect.String && d.was.String() == sampleSecret
}

// sampleSecret has the form of a card number, which unmarshalers often validate.
const sampleSecret = "4111111111111111"

func textSamples(reflect.Type) [][]byte { return [][]byte{[]byte(sampleSecret)} }

func jsonSamples(t reflect.Type) [][]byte {
	samples := [][]byte{fmt.Appendf(nil, "%q", sampleSecret)}
	if t.Kind() == reflect.Struct {
		for _, field := range jsontag.Fields(t) {
			samples = append(samples, fmt.Appendf(nil, "{%q:%q}", field.Name, sampleSecret))
		}
	}
	return samples
}

// lossWatch collects the first loss of each of some types.
type lossWatch struct {
	types  []reflect.Type
	mu     sync.Mutex
	losses []error // by type
}

var (
	watchTurn sync.Mutex
	watch     atomic.Pointer[lossWatch]
)

// Losses calls run, and reports the values of the given types that were encoded meanwhile and would not come back
// equal. It is for tests, and changes no result. Pipelines share codecs, so the calls that have types take turns.
func Losses(types []reflect.Type, run func()) error {
	if len(types) == 0 {
		run()
		return nil
	}
	watchTurn.Lock()
	defer watchTurn.Unlock()
	w := &lossWatch{types: types, losses: make([]error, len(types))}
	watch.Store(w)
	defer watch.Store(nil)
	run()
	w.mu.Lock()
	defer w.mu.Unlock()
	return errors.Join(w.losses...)
}

// watchOf returns nil unless a call of Losses watches t.
func watchOf(t reflect.Type) *lossWatch {
	if w := watch.Load(); w != nil && slices.Contains(w.types, t) {
		return w
	}
	return nil
}

// note records the result of an exact check.
func (w *lossWatch) note(t reflect.Type, loss error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if i := slices.Index(w.types, t); w.losses[i] == nil {
		w.losses[i] = within(t.String(), loss)
	}
}

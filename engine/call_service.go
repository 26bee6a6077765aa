package engine

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/gotype"
)

// RefusedKeys is the error with which the function of a [Call] refuses some keys, each for a cause. Return it together
// with the answers for the other keys. The values with those keys become bad records, and the refusals are recorded like
// answers. If a cause is [Transient] or a timeout, the whole request is repeated instead. A nil cause refuses nothing.
type RefusedKeys[K comparable] map[K]error

// Error returns the number of keys as a message.
func (r RefusedKeys[K]) Error() string {
	return fmt.Sprintf("the service refuses %d of the keys", len(r))
}

// The first byte of a recorded answer. Stores have these numbers, so they must not change.
const (
	answerNone    = 0
	answerValue   = 1 // followed by the value, as value.Wire
	answerRefused = 2 // followed by the text of the cause
)

// service converts between the function of a Call and encoded keys and answers.
type service[K comparable, V any] struct {
	ask    func(context.Context, []K) (map[K]V, error)
	keys   *value.Codec[K]
	values *value.Wire[V]
	shape  string // see plan.Call
}

func newService[K comparable, V any](ask func(context.Context, []K) (map[K]V, error)) (*service[K, V], error) {
	keys, errKeys := value.KeyOf[K]()
	values, errValues := value.WireOf[V]()
	keyType, errKeyType := gotype.Of(reflect.TypeFor[K](), gotype.Row)
	valueType, errValueType := gotype.Of(reflect.TypeFor[V](), gotype.Wire)
	if err := cmp.Or(errKeys, errValues, errKeyType, errValueType); err != nil {
		return nil, err
	}
	return &service[K, V]{ask: ask, keys: keys, values: values, shape: digestOf(keyType.Shape, valueType.Shape)}, nil
}

// request implements plan.Call.Ask.
func (s *service[K, V]) request(ctx context.Context, keys [][]byte) (answers [][]byte, err error) {
	if panicked := catch(func() { answers, err = s.send(ctx, keys) }); panicked != nil {
		return nil, panicked
	}
	if isTimeout(err) {
		err = Transient(err)
	}
	return answers, err
}

func isTimeout(err error) bool {
	var e interface{ Timeout() bool }
	return errors.Is(err, context.DeadlineExceeded) || errors.As(err, &e) && e.Timeout()
}

func (s *service[K, V]) send(ctx context.Context, encoded [][]byte) (_ [][]byte, err error) {
	keys := make([]K, len(encoded))
	for i := range encoded {
		if keys[i], err = s.keys.Decode(encoded[i]); err != nil {
			return nil, err
		}
	}
	values, err := s.ask(ctx, keys)
	refused, err := refusalsIn[K](err)
	if err != nil {
		return nil, err
	}
	// Keys are matched by their encodings, because == tells equal times in two zones apart.
	var buffer []byte
	indexOf := func(k K) (int, bool) {
		var err error
		buffer, err = s.keys.Encode(buffer[:0], k)
		i, asked := slices.BinarySearchFunc(encoded, buffer, bytes.Compare)
		return i, asked && err == nil
	}
	answers := slices.Repeat([][]byte{{answerNone}}, len(keys))
	for k, v := range values { // order: each key has its own place
		if i, asked := indexOf(k); asked {
			if answers[i], err = s.values.Append([]byte{answerValue}, &v); err != nil {
				return nil, fmt.Errorf("the answer for the key %s cannot be stored: %w", value.KeyText(encoded[i]), err)
			}
		}
	}
	for k, cause := range refused { // order: each key has its own place
		if IsTransient(cause) || isTimeout(cause) {
			return nil, cause
		}
		if i, asked := indexOf(k); asked && cause != nil {
			answers[i] = append([]byte{answerRefused}, cause.Error()...)
		}
	}
	return answers, nil
}

// refusalsIn returns the RefusedKeys that err is or wraps, or else err. It does not look into joined errors, because
// the keys that another one concerns would seem to have no answer.
func refusalsIn[K comparable](err error) (RefusedKeys[K], error) {
	for e := err; e != nil && !IsTransient(e); e = errors.Unwrap(e) {
		if refused, is := e.(RefusedKeys[K]); is { //nolint:errorlint // see above
			return refused, nil
		}
	}
	return nil, err
}

// decode reads a recorded answer.
func (s *service[K, V]) decode(b []byte) (answer *V, refusal, err error) {
	switch {
	case len(b) == 0 || b[0] > answerRefused:
		return nil, nil, errors.New("it is malformed")
	case b[0] == answerValue:
		v, err := decodeWire(s.values, b[1:])
		return &v, nil, err
	case b[0] == answerRefused:
		refusal = errors.New(string(b[1:]))
	}
	return nil, refusal, nil
}

// isUnmodified reports whether an answer still has the value that was decoded from recorded.
func (s *service[K, V]) isUnmodified(answer *V, recorded []byte) bool {
	current, err := s.values.Append(nil, answer)
	if err != nil {
		return false
	}
	if bytes.Equal(current, recorded[1:]) {
		return true
	}
	fresh, _, err := s.decode(recorded) // a marshaler may spell a decoded value differently
	if err != nil {
		return false
	}
	original, err := s.values.Append(nil, fresh)
	return err == nil && bytes.Equal(current, original)
}

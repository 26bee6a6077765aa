package engine

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"reflect"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/mem"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
)

// answerReader decodes the recorded answers of a Call for one task.
type answerReader[K comparable, V any] struct {
	service     *service[K, V]
	call, state string
	shares      bool // see ShareAnswers

	tc      *plan.TaskContext
	byKey   map[string]*V
	shared  []sharedAnswer[V] // the same, in the order of their first use
	bytes   int
	account spill.Account
}

type sharedAnswer[V any] struct {
	key, recorded []byte
	answer        *V
}

// The memory of a shared answer is estimated from the length of its encoding.
const (
	sharedAnswerFactor   = 6
	sharedAnswerOverhead = 128
)

func (a *answerReader[K, V]) begin(tc *plan.TaskContext) {
	a.tc = tc
	a.account = tc.Space.Account()
	a.forget()
}

func (a *answerReader[K, V]) forget() {
	a.byKey = nil
	a.shared = nil
	a.bytes = 0
	a.account.Release()
}

// read returns the answer for a key, or the cause for which the service has refused it.
func (a *answerReader[K, V]) read(key []byte) (answer *V, refusal, err error) {
	if known := a.byKey[string(key)]; known != nil {
		return known, nil, nil
	}
	recorded, _, err := a.tc.State(a.state).Get(context.Background(), key)
	if err != nil {
		return nil, nil, err
	}
	answer, refusal, err = a.service.decode(recorded)
	if err != nil {
		cause := fmt.Errorf("the answer for the key %s cannot be read: %w", value.KeyText(key), err)
		return nil, nil, a.userError(cause, "make the answer's type read what its marshaler writes")
	}
	if a.shares && answer != nil {
		err = a.share(sharedAnswer[V]{bytes.Clone(key), bytes.Clone(recorded), answer})
	}
	return answer, refusal, err
}

// share keeps an answer for the next values with its key. If memory is short, it replaces all others.
func (a *answerReader[K, V]) share(s sharedAnswer[V]) error {
	size := sharedAnswerFactor*(len(s.key)+len(s.recorded)) + sharedAnswerOverhead
	if a.account.Over(a.bytes + size) {
		if err := a.release(); err != nil {
			return err
		}
	}
	if a.byKey == nil {
		a.byKey = map[string]*V{}
	}
	a.byKey[string(s.key)] = s.answer
	a.shared = append(a.shared, s)
	a.bytes += size
	return nil
}

// release forgets the shared answers. It fails if one has been modified, because the results would then depend on
// which values have shared it.
func (a *answerReader[K, V]) release() error {
	defer a.forget()
	for _, s := range a.shared {
		if !a.service.isUnmodified(s.answer, s.recorded) {
			cause := fmt.Errorf("a function has modified the shared answer for the key %s", value.KeyText(s.key))
			return a.userError(cause, "modify a copy of the answer, or remove the option ShareAnswers")
		}
	}
	return nil
}

func (a *answerReader[K, V]) userError(cause error, remedy string) error {
	return batch.NewError(batch.Permanent, batch.CodeUserError, "call "+a.call, cause, remedy)
}

// callTask is the task after a Call.
type callTask[K comparable, V any] struct {
	plan.StageTask
	answers *answerReader[K, V]
}

func (t callTask[K, V]) Begin(tc *plan.TaskContext) error {
	t.answers.begin(tc)
	return t.StageTask.Begin(tc)
}

func (t callTask[K, V]) End() error {
	err := t.StageTask.End()
	return cmp.Or(t.answers.release(), err)
}

// checkSharedAnswers refuses a PartitionPersist whose values could refer to a shared answer. Its function runs after the
// call's task has ended, so nothing would notice if it modified one.
func (p *Pipeline) checkSharedAnswers(state string, input *flow, values reflect.Type) {
	for _, c := range p.calls {
		if c.sharesAnswers && slices.Contains(input.at, c.stage) && hasReferences(values) {
			cause := fmt.Errorf("state %s: PartitionPersist could modify a shared answer of call %s through its values of type %s",
				state, c.plan.Name, values)
			p.refuse(batch.NewError(batch.Permanent, batch.CodeConfiguration, "", cause,
				"map them to a type without pointers, slices and maps, or remove the option ShareAnswers"))
		}
	}
}

// hasReferences reports whether the copies of a value can share memory that a function can modify.
func hasReferences(t reflect.Type) bool {
	switch scalar := mem.KindOf(t); {
	case scalar != mem.None:
		return scalar == mem.ByteSlice
	case t.Kind() == reflect.Array:
		return hasReferences(t.Elem())
	case t.Kind() != reflect.Struct:
		return true
	}
	for field := range t.Fields() {
		if hasReferences(field.Type) {
			return true
		}
	}
	return false
}

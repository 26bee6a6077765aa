package shapes

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"testing"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/engine/enginetest"
	"github.com/tridentd/tridentd/internal/base/shape"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/gotype"
)

// These two add a member to their JSON, and are read by their fields.
type (
	shownBalance struct{ Balance int }
	shownCents   struct{ Cents int }
)

func (w shownBalance) MarshalJSON() ([]byte, error) {
	return json.Marshal(map[string]any{"Balance": w.Balance, "currency": "EUR"})
}

func (w shownCents) MarshalJSON() ([]byte, error) {
	return json.Marshal(map[string]any{"Cents": w.Cents, "currency": "EUR"})
}

func TestTypeWithoutUnmarshalerIsNotOpaque(t *testing.T) {
	t.Parallel()
	s := newService(t, 4)
	s.run(nested(func(w *shownBalance) { w.Balance++ }))
	expectText(t, s.refusal(nested(func(w *shownCents) { w.Cents++ })), "field wallet.Balance is removed")
}

// level is written as a string, and cannot read a JSON number.
type level int

func (l level) MarshalText() ([]byte, error) { return fmt.Append(nil, int(l)), nil }

func (l *level) UnmarshalText(text []byte) error {
	n, err := strconv.Atoi(string(text))
	*l = level(n)
	return err
}

// tolerantLevel reads both forms.
type tolerantLevel int

func (l tolerantLevel) MarshalText() ([]byte, error) { return level(l).MarshalText() }

func (l *tolerantLevel) UnmarshalJSON(text []byte) error {
	var n json.Number
	err := json.Unmarshal(text, &n)
	return errors.Join(err, (*level)(l).UnmarshalText([]byte(n)))
}

func TestNewMarshalerMustReadTheStoredValues(t *testing.T) {
	t.Parallel()
	s := newService(t, 4)
	s.run(withoutBonus)
	s.deleteInput()
	expectText(t, s.refusal(nested(func(w *struct{ N level }) { w.N++ })), "the store is unchanged", "engine.Convert")
	s.run(withoutBonus)
	s.run(nested(func(w *struct{ N tolerantLevel }) { w.N++ }))
	expectLines(t, s.output(), []string{"{3}", "{4}", "{7}", "{8}", "{11}", "{12}"})
}

func TestConversionToATypeWithAMarshaler(t *testing.T) {
	t.Parallel()
	type before = struct{ N int }
	type after = struct{ N level }
	s := newService(t, 4)
	s.run(withoutBonus)
	s.deleteInput()
	conversion := engine.Convert("accounts", func(old account[before]) (account[after], error) {
		return account[after]{after{level(old.Wallet.N)}}, nil
	})
	s.run(nested(func(w *after) { w.N++ }), converting(conversion))
	expectLines(t, s.output(), []string{"{3}", "{4}", "{7}", "{8}"})
}

// These have only a marshaler. The first calls that of its field, and so writes euros. The second writes cents.
type (
	eurosPurse purse[pointerMoney]
	centsPurse purse[pointerMoney]
)

func (p eurosPurse) MarshalJSON() ([]byte, error) { return json.Marshal(&purse[pointerMoney]{p.N}) }

func (p centsPurse) MarshalJSON() ([]byte, error) { return json.Marshal(purse[int64]{int64(p.N)}) }

// addingEuros adds whole euros, whose text is also a valid number of cents.
func addingEuros[W ~struct{ N pointerMoney }]() program {
	return nested(func(w *W) { *w = W{purse[pointerMoney](*w).N + 100} })
}

func TestOneWayMarshalerThatChangesTheUnitNeedsAConversion(t *testing.T) {
	t.Parallel()
	t.Run("gained", testOneWayConversion[purse[pointerMoney], eurosPurse])
	t.Run("lost", testOneWayConversion[eurosPurse, purse[pointerMoney]])
}

func testOneWayConversion[Old, New ~struct{ N pointerMoney }](t *testing.T) {
	s := newService(t, 4)
	s.run(addingEuros[Old]())
	s.deleteInput()
	expectText(t, s.refusal(addingEuros[New]()), "engine.Convert")
	s.run(addingEuros[New](), converting(engine.Convert("accounts", func(old account[Old]) (account[New], error) {
		return account[New]{New(old.Wallet)}, nil
	})))
	expectLines(t, s.output(), []string{"{300}", "{400}", "{700}", "{800}"})
}

func TestOneWayMarshalerThatKeepsTheValuesNeedsNoDecision(t *testing.T) {
	t.Parallel()
	s := newService(t, 4)
	s.run(addingEuros[purse[pointerMoney]]())
	s.deleteInput()
	s.run(addingEuros[centsPurse]())
	expectLines(t, s.output(), []string{"{300}", "{400}", "{700}", "{800}"})
}

func TestOneWayMarshalerOfAReaderDoesNotChangeTheUnit(t *testing.T) {
	t.Parallel()
	cents := keeping(func(string) purse[pointerMoney] { return purse[pointerMoney]{1200} })
	r := enginetest.Run(t, cents, enginetest.Input{"in": {"a"}})
	if got := enginetest.State[int, account[eurosPurse]](r, "kept")[1].Wallet.N; got != 1200 {
		t.Errorf("got %d cents, want 1200", got)
	}
}

func TestOneWayMarshalerOfAnEarlierReleaseIsNoEdit(t *testing.T) {
	t.Parallel()
	is := succeeded(gotype.Of(reflect.TypeFor[eurosPurse](), gotype.Cell)).Shape
	if edit := shape.Compare(is.Hashed(), is); edit.Effects != 0 {
		t.Errorf("an upgrade is the edit %s", edit)
	}
}

func TestReaderWithoutTheOneWayMarshalerGetsAnError(t *testing.T) {
	t.Parallel()
	stored := succeeded(gotype.Of(reflect.TypeFor[eurosPurse](), gotype.Cell))
	row := succeeded(stored.Encode(&eurosPurse{1200}))
	from := value.Source{Shape: stored.Shape}
	_, err := succeeded(value.CellOf[purse[pointerMoney]]()).From(from).Decode(row)
	expectText(t, fmt.Sprint(err), "lacks the marshaler", "read it with the stored type")
	if got := succeeded(succeeded(value.CellOf[*eurosPurse]()).From(from).Decode(row)); got.N != 1200 {
		t.Errorf("a pointer to the stored type reads %d cents, want 1200", got.N)
	}
}

package shapes

import (
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"testing"

	"github.com/tridentd/tridentd/engine"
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

package decode

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/names"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/catalog"
)

// CheckArguments checks that text is a JSON object whose members are parameters, with values of their types.
func CheckArguments(params []types.Field, text []byte) error {
	var fields []catalog.Target
	var known []string
	for _, p := range params {
		f := catalog.Target{Name: p.Name, Type: p.Type.Type, Column: new(vec.Column)}
		f.Column.Reset(f.Type, 1)
		fields = append(fields, f)
		known = append(known, p.Name)
	}
	if err := New(catalog.Arguments(params), fields, new(vec.Arena), nil).Decode(&batch.Record{Value: text}, 0); err != nil {
		return err
	}
	var given map[string]json.RawMessage
	if err := json.Unmarshal(text, &given); err != nil {
		return err
	}
	for name := range given { // order: any unknown name will do
		if slices.Contains(known, name) {
			continue
		}
		if near, ok := names.Nearest(name, known); ok {
			return fmt.Errorf("there is no argument %s; did you mean %s?", name, near)
		}
		return fmt.Errorf("there is no argument %s", name)
	}
	return nil
}

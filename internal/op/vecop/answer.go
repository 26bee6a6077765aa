package vecop

import "github.com/tridentd/tridentd/internal/base/value"

// EachAnswer passes on the encoded rows that the task of a rel.Answer has left in its context.
func EachAnswer(left any, emit func(row []byte) error) error {
	for _, row := range left.([][]byte) {
		if err := emit(row); err != nil {
			return err
		}
	}
	return nil
}

// decodeAnswer is EachAnswer with decoded rows.
func decodeAnswer(left any, emit func(row []value.Value) error) error {
	var row []value.Value
	return EachAnswer(left, func(b []byte) (err error) {
		if row, err = value.DecodeRow(row[:0], b); err != nil {
			return err
		}
		return emit(row)
	})
}

package aggcell

import "github.com/tridentd/tridentd/decimal"

// ZeroSums returns the cells of an aggregate of no values with sums that are 0 instead of null.
func ZeroSums(empty []byte) (cells []byte, err error) {
	err = eachCell(empty, func(t Tag, payload []byte) error {
		switch t {
		case TagSumInt, TagSumNumber:
			cells = AppendSumInt(cells, 0, 0, 1)
		case TagSumFloat:
			cells = AppendSumFloat(cells, 0, 1)
		case TagSumDecimal:
			cells = AppendSumDecimal(cells, decimal.Decimal{}, 1)
		default:
			cells = append(append(cells, byte(t)), payload...)
		}
		return nil
	})
	return cells, err
}

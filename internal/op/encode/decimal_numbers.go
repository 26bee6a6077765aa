package encode

import "github.com/tridentd/tridentd/internal/base/value"

// appendWithNumbers is like value.AppendJSON, but writes decimals as numbers, at any depth. JSON has no number for NaN,
// which remains a string.
func appendWithNumbers(dst []byte, v value.Value) []byte {
	switch kind := v.Kind(); {
	case kind == value.Decimal && !v.Decimal().IsNaN():
		return value.AppendText(dst, v)
	case kind == value.List:
		dst = append(dst, '[')
		for i, element := range v.List() {
			if i > 0 {
				dst = append(dst, ',')
			}
			dst = appendWithNumbers(dst, element)
		}
		return append(dst, ']')
	case kind == value.Object:
		dst = append(dst, '{')
		pairs := v.Pairs()
		for i := 0; i < len(pairs); i += 2 {
			if i > 0 {
				dst = append(dst, ',')
			}
			dst = append(value.AppendJSON(dst, pairs[i]), ':')
			dst = appendWithNumbers(dst, pairs[i+1])
		}
		return append(dst, '}')
	}
	return value.AppendJSON(dst, v)
}

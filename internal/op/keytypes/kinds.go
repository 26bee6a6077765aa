package keytypes

import (
	"strings"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
)

// Kinds is a set of the kinds of keys that can stand for the same number.
type Kinds byte

const (
	numbers Kinds = 1 << iota
	digits        // strings that spell an integer
)

// Watched returns Pair.Watched for the types that each side has on its paths. It is zero if no conflict is possible.
func Watched(sides [2][]vec.Kind) [2]Kinds {
	var possible [2]Kinds
	for side, kinds := range sides {
		for _, k := range kinds {
			possible[side] |= possibleIn(k)
		}
	}
	return [2]Kinds{possible[0] & possible[1].opposite(), possible[1] & possible[0].opposite()}
}

func possibleIn(k vec.Kind) Kinds {
	switch k {
	case vec.Any:
		return numbers | digits
	case vec.Int, vec.Float, vec.Decimal:
		return numbers
	case vec.String:
		return digits
	default:
		return 0
	}
}

// opposite returns the kinds that conflict with any of k.
func (k Kinds) opposite() (other Kinds) {
	if k&numbers != 0 {
		other |= digits
	}
	if k&digits != 0 {
		other |= numbers
	}
	return other
}

// kindsIn returns those of the wanted kinds that the selected rows of a column have.
func kindsIn(c *vec.Column, sel []int32, wanted Kinds) (found Kinds) {
	wanted &= possibleIn(c.Type.Kind)
	for i := 0; i < len(sel) && found != wanted; i++ {
		row := int(sel[i])
		if !c.IsNull(row) {
			found |= kindOf(c.Value(row)) & wanted
		}
	}
	return found
}

func kindOf(v value.Value) Kinds {
	switch v.Kind() {
	case value.Int, value.Float, value.Decimal:
		return numbers
	case value.String:
		if spellsInteger(v.Str()) {
			return digits
		}
		return 0
	default:
		return 0
	}
}

func spellsInteger(text string) bool {
	text = strings.TrimPrefix(text, "-")
	for i := range len(text) {
		if text[i] < '0' || text[i] > '9' {
			return false
		}
	}
	return text != ""
}

package debezium

import (
	"crypto/md5"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/value"
)

// placeholder recognizes what Debezium sends for a large value that an update has not changed, and that PostgreSQL has
// therefore not logged. Each type of column has its own spelling of the one configured text.
type placeholder struct {
	text      string
	spellings []string
}

func newPlaceholder(text string) placeholder {
	b := []byte(text)
	if digits, ok := cutHex(text); ok {
		b, text = digits, string(digits)
	}
	id := md5.Sum(b) // a UUID of version 3
	id[6], id[8] = id[6]&0x0f|0x30, id[8]&0x3f|0x80
	return placeholder{text, []string{
		text, base64.StdEncoding.EncodeToString(b), base64.URLEncoding.EncodeToString(b),
		hex.EncodeToString(b), uuidText(id),
		fmt.Sprintf("{%q:%q}", text, text), // hstore
	}}
}

// cutHex decodes a setting of the form "hex:DIGITS".
func cutHex(text string) ([]byte, bool) {
	digits, ok := strings.CutPrefix(text, "hex:")
	b, err := hex.DecodeString(digits)
	return b, ok && err == nil
}

func (p *placeholder) isSpelled(text string) bool { return slices.Contains(p.spellings, text) }

func (p *placeholder) matches(v value.Value) bool {
	switch v.Kind() {
	case value.String:
		return p.isSpelled(v.Str())
	case value.Bytes:
		return string(v.Bytes()) == p.text
	case value.Object: // hstore as a map
		pairs := v.Pairs()
		return len(pairs) == 2 && p.matches(pairs[0]) && p.matches(pairs[1])
	case value.List:
		list := v.List()
		return len(list) == 1 && p.matches(list[0]) || len(list) == len(p.text) && p.spelledBy(list)
	default:
		return false
	}
}

// spelledBy reports whether the elements of an array of integers are the bytes of the text.
func (p *placeholder) spelledBy(list []value.Value) bool {
	for i, v := range list {
		if v.Kind() != value.Int || v.Int() != int64(int8(p.text[i])) {
			return false
		}
	}
	return true
}

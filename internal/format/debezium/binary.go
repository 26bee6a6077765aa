package debezium

import (
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"strings"

	"github.com/tridentd/tridentd/internal/base/phrase"
)

// BinaryModes are the values of the connector's binary.handling.mode that send bytes as text.
var BinaryModes = []string{"base64", "base64-url-safe", "hex"}

// BinaryRemedy says what to do about bytes whose encoding is in doubt.
var BinaryRemedy = phrase.Of("set %s to the connector's binary.handling.mode; for its default mode, set it to base64",
	phrase.Option("binary").Where("under decode").InGo("debezium.Format.Binary"))

// surelyHex is the length at which only one in four billion random texts of base64 is also hexadecimal.
const surelyHex = 16

// textBytes decodes a string in a column of bytes. No schema says how it is encoded.
func (c *Column) textBytes(text string) (b []byte, err error) {
	mode := c.binary
	switch mode {
	case "hex":
		b, err = hex.DecodeString(text)
	case "base64-url-safe":
		b, err = base64.URLEncoding.Strict().DecodeString(text)
	default:
		mode = "base64"
		b, err = base64.StdEncoding.Strict().DecodeString(text)
	}
	if err != nil {
		return nil, phrase.WithRemedy(fmt.Errorf("%.40q is not %s", text, mode), BinaryRemedy)
	}
	if c.binary != "" || text == "" || strings.TrimLeft(text, "0123456789abcdef") != "" {
		return b, nil
	}
	if len(text) >= surelyHex {
		return nil, phrase.WithRemedy(fmt.Errorf("%.40q is probably hexadecimal, and not base64", text), BinaryRemedy)
	}
	c.hexLike = true
	return b, nil
}

// HexLike returns the columns in which, since the last call, a short text was read as base64 that is also valid hexadecimal.
func (d *Decoder) HexLike() (names []string) {
	for i := range d.columns {
		if c := &d.columns[i]; c.hexLike {
			c.hexLike = false
			names = append(names, c.Name)
		}
	}
	return names
}

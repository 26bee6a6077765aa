package spec

import (
	"strings"
	"testing"
)

func TestJSONAfterASchemaID(t *testing.T) {
	const rome = `{"shop":{"city":"Rome"},"amount":2}`
	b, err := runFormats(t, t.TempDir(), saleYAML("json", ""),
		[]byte("\x00\x00\x00\x00\x07"+rome), []byte(rome), []byte("\x01"+strings.Repeat("g", 16)+rome),
		[]byte("\x00\x00\x00\x00\x07{"), []byte("\x02\x00\x00\x00\x07"+rome))
	if err != nil {
		t.Fatal(err)
	}
	wantCities(t, b, `{"shop.city": "Rome", "total": 6, "n": 3}`, "offset 1", "offset 0")
}

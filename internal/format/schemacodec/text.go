package schemacodec

import (
	"strings"

	"golang.org/x/text/encoding/unicode"
)

// PlainText returns the content of a schema file as UTF-8 without a byte order mark. Some editors add one, or save
// UTF-16.
func PlainText(content string) string {
	if strings.HasPrefix(content, "\xff\xfe") || strings.HasPrefix(content, "\xfe\xff") {
		if text, err := unicode.UTF16(unicode.LittleEndian, unicode.ExpectBOM).NewDecoder().String(content); err == nil {
			return text
		}
	}
	return strings.TrimPrefix(content, "\ufeff")
}

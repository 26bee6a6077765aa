package query

import (
	"strings"
	"testing"
)

func TestAProgramWithoutSQLNamesTheImport(t *testing.T) {
	err := NewSQL(NewAnswers(nil), SQLOptions{}).Answer(t.Context(), SQLRequest{Text: "SELECT 1"}, nil)
	if err == nil || !strings.Contains(err.Error(), `import _ "github.com/tridentd/tridentd/adhoc"`) {
		t.Errorf("got %v", err)
	}
}

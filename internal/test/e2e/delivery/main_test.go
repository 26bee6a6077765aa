package delivery_test

import (
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
)

func TestMain(m *testing.M) { e2e.Main(m) }

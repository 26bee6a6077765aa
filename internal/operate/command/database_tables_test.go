package command

import (
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/server"
)

func TestTextShowsNoTopicForADatabaseTable(t *testing.T) {
	row := func(source, topic string) []value.Value {
		return []value.Value{value.StringOf(source), value.StringOf(topic), value.IntOf(0), value.IntOf(7)}
	}
	rows := [][]value.Value{row("orders", "public.orders"), row("clicks", "web")}
	for _, c := range []struct {
		format string
		rows   int
		want   string
	}{
		{FormatTable, 1, "source committed orders 7"},
		{FormatTable, 2, "source topic partition committed orders 7 clicks web 0 7"},
		{FormatCSV, 1, "source,topic,partition,committed orders,public.orders,0,7"},
	} {
		var out strings.Builder
		tables := tablesOf([]server.DatabaseStatus{{Sources: []string{"orders"}}})
		if err := tables.printRows(NewPrinter(c.format, &out), lagColumns[:4], rows[:c.rows]); err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(strings.Fields(out.String()), " "); got != c.want {
			t.Errorf("%s:\n got %s\nwant %s", c.format, got, c.want)
		}
	}
}

package command

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/tridentd/tridentd/internal/base/pgport"
	"github.com/tridentd/tridentd/internal/server"
)

// printSessions prints the number of sessions, the longest-running of those that are not idle, and the last slow queries.
func printSessions(w io.Writer, st *server.PostgresStatus) {
	const most = 5
	busy := slices.DeleteFunc(slices.Clone(st.Sessions), func(s pgport.Session) bool { return s.State == "idle" })
	slices.SortStableFunc(busy, func(a, b pgport.Session) int { return a.Since.Compare(b.Since) })
	fmt.Fprintf(w, "PostgreSQL clients on %s: %d of %d sessions, %d idle\n",
		st.Listen, len(st.Sessions), st.MaxSessions, len(st.Sessions)-len(busy))
	for _, s := range busy[:min(len(busy), most)] {
		fmt.Fprintf(w, "  %s since %s (%s): %s\n", s.State, s.Since.Format(time.RFC3339), clientText(s.Client), oneLine(s.Query))
	}
	for _, q := range st.SlowQueries[:min(len(st.SlowQueries), most)] {
		outcome := ""
		if q.SQLState != "" {
			outcome = ", failed with " + q.SQLState
		}
		fmt.Fprintf(w, "  slow: %.1f s until %s%s (%s): %s\n", q.Seconds, q.Ended.Format(time.RFC3339), outcome,
			clientText(q.Client), oneLine(q.Query))
	}
}

func clientText(c pgport.Client) string {
	return oneLine(fmt.Sprintf("pid %d, %s at %s %s", c.PID, c.User, c.Address, c.Application))
}

func oneLine(text string) string {
	return fmt.Sprintf("%.120s", strings.Join(strings.Fields(text), " "))
}

package debezium

// Snapshots says whether a connector's snapshots have all rows of their tables. The events do not show that.
type Snapshots uint8

// The kinds of snapshots.
const (
	UnknownSnapshots Snapshots = iota
	WholeSnapshots             // the database has deleted a row that a snapshot lacks
	PartialSnapshots           // a snapshot may have a filter
)

// BeforeSnapshot reports whether a change is certainly older than a snapshot, whose first row is at the given position.
// logStart is as for Precedes.
func BeforeSnapshot(c Change, snapshot Position, logStart int64) bool {
	p := c.At
	switch {
	case !p.SameLog(snapshot):
		return false
	case c.Op == OpSnapshot && p.SameSnapshot(snapshot):
		return false
	case c.Op == OpSnapshot && p.Time != 0 && snapshot.Time != 0: // both are by the connector's clock, which survives a restore
		return p.Time < snapshot.Time
	case p.Time != 0 && snapshot.Time-p.Time > longestWait:
		return true
	case snapshot.LSN != 0 && p.Commit[0] >= snapshot.LSN: // its transaction was open during the snapshot
		return false
	}
	return Precedes(p, snapshot, logStart)
}

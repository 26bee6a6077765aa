package lifecycle

// Cause says why a sink is held or a table is paused. The zero value is no cause.
type Cause struct {
	Kind    Kind
	Subject string // the table or other sink that Kind speaks of
	Detail  string // the text of the error, if there is one
}

// Kind classifies causes.
type Kind uint8

// The kinds of causes. Cause.String explains each.
const (
	None Kind = iota
	Refused
	Broken
	Locked
	Unavailable
	TableAdded
	TablePaused
	TableSuspended
	ViewSuspended
	QueryFails
	Rehearsed
	Tied
	LookupFails
)

func (c Cause) String() string {
	if c.Kind == Unavailable { // the import has worded it
		return c.Detail
	}
	text := [...]string{
		Refused:        "its destination refuses a row",
		Broken:         "its destination needs repair",
		Locked:         "its destination is locked",
		TableAdded:     "table " + c.Subject + " has been added and is still being read",
		TablePaused:    "the added table " + c.Subject + " is paused",
		TableSuspended: "table " + c.Subject + " is suspended",
		ViewSuspended:  "its query is suspended",
		QueryFails:     "its query fails",
		Rehearsed:      "a reload is trying the rows that replace its own",
		Tied:           "it shares a table or a foreign key with sink " + c.Subject + ", which is held",
		LookupFails:    "table " + c.Subject + " is paused, because a lookup of its rows fails",
	}[c.Kind]
	if c.Detail != "" {
		text += ": " + c.Detail
	}
	return text
}

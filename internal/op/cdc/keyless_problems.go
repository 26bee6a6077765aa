package cdc

// problem is why an event of a table without a key is refused, or why its result may be wrong.
type problem struct {
	subject string // the subject, if the problem is a warning
	text    string // it follows "the event"
	remedy  string
}

const snapshotRemedy = "compare the table with the database's; if they differ, take a blocking snapshot"

// The reasons for a bad record.
var (
	secondPartition = &problem{
		text:   "is in another partition than the earlier ones of its table, so their order is unknown",
		remedy: "send the table's events to a topic with one partition, and rebuild from a new snapshot; or declare its PRIMARY KEY",
	}
	earlierFile = &problem{
		text:   "does not follow those of its table that have been read from another file or topic",
		remedy: "put the table's events into one file or topic, in their order, and rebuild the table",
	}
	noSequence = &problem{
		text:   "goes back in the log and has no source.sequence, so it may be either new or repeated",
		remedy: "keep the whole source of each event, and rebuild from a new snapshot",
	}
	partOfSnapshot = &problem{
		text:   "repeats a snapshot from its middle",
		remedy: "remove the repeated events, or rebuild from a new snapshot",
	}
	otherRows = &problem{
		text:   "has the binlog position and source.row of an earlier one, but other values",
		remedy: "set binlog_transaction_compression = OFF, and rebuild from a new snapshot",
	}
)

// The reasons for a warning. Correct streams have such events too.
var (
	anotherTable = &problem{
		"several tables", "is from another database table than earlier ones; the rows of all are kept, " +
			"also by a truncate or a snapshot of one",
		"if the table has been renamed, rebuild this one from a new snapshot",
	}
	noPosition = &problem{
		"no position", "has no log position; if a restarted connector repeats such events, they count twice",
		"keep the whole source of each event",
	}
	takenAsEqual = &problem{
		"equal events", "may be repeated, because others share its log position; it counts as a further row of the same statement",
		"if the connector has restarted there, " + snapshotRemedy,
	}
	takenAsRepeated = &problem{
		"repeated events", "is like one that the connector has sent for the same log position before its restart; it is " +
			"ignored, which is wrong if it is a further equal row of one COPY",
		snapshotRemedy,
	}
	nearSnapshot = &problem{
		"change during a snapshot", "follows a snapshot with a later log position; it is ignored if its time shows that " +
			"the snapshot has seen it",
		snapshotRemedy + " while nothing writes to it",
	}
)

package server

import "time"

// DatabaseStatus describes a database whose tables the pipeline replicates.
type DatabaseStatus struct {
	// Name is postgres, followed by the name of the connection if that has one.
	Name string `json:"name"`
	// Sources names the sources that read its tables.
	Sources []string `json:"sources"`
	// Slot is the replication slot. It is empty until the pipeline has one.
	Slot string `json:"slot,omitempty"`
	// Loading describes the progress of a load, and is empty if there is none. While a table is being copied, CopiedRows
	// counts its rows, and ExpectedRows is the server's estimate of them.
	Loading      string `json:"loading,omitempty"`
	CopiedRows   int64  `json:"copied_rows,omitempty"`
	ExpectedRows int64  `json:"expected_rows,omitempty"`
	// Suspended says why tables are suspended, by source.
	Suspended map[string]string `json:"suspended,omitempty"`
	// Adopted lists the lines of the pipeline's file that need an update, one for each column that has adopted the
	// database's type.
	Adopted []string `json:"adopted,omitempty"`
	// Warnings says why readers can get other rows than from the database, such as for another time zone.
	Warnings []string `json:"warnings,omitempty"`
	// Measured is when the server was last queried for the fields below. They are Unknown before the first query.
	Measured time.Time `json:"measured,omitzero"`
	// LagBytes is the size of the server's log that has not been received. It includes that of other tables and databases.
	LagBytes int64 `json:"lag_bytes"`
	// LagSeconds is the age of the oldest log that has not been received or committed. It is Unknown unless the pipeline runs.
	LagSeconds float64 `json:"lag_seconds"`
	// RetainedBytes is the size of the log that the server keeps for the slot.
	RetainedBytes int64 `json:"retained_bytes"`
}

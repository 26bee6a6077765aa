package cdc

import "github.com/tridentd/tridentd/internal/plan"

// ZoneSetting belongs to the definition of a source that applies a declared zone. The plan's text and hash do not show it.
// Stores have its value, which must not change.
var ZoneSetting = plan.Setting{Name: "dates and timestamps", Value: "now in their declared zone, which release 7c4376b5 ignored"}

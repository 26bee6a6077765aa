package plan

import (
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
)

// KeptDefault says that a sink goes on writing as it did before its store was upgraded, where it lacks a setting.
type KeptDefault struct {
	Sink string `json:"sink"`
	// What is one of the constants below.
	What string `json:"what"`
	// Fields lists the fields for KeptFields. An edit that changes them ends the exception.
	Fields string `json:"fields,omitempty"`
}

// What a sink can keep.
const (
	// KeptTypes gives Parquet files nanoseconds, and the types of the values' kinds instead of the declared ones.
	KeptTypes = "types"
	// KeptFields lets a sink leave out the fields of a source's records that the pipeline does not declare.
	KeptFields = "fields"
	// KeptSuffix marks local timestamps as UTC, although the pipeline's zone is another. In text they end in Z, and a
	// record's timestamp takes them as they are.
	KeptSuffix = "suffix"
)

// KeepsTypes reports whether a sink has KeptTypes.
func KeepsTypes(kept []KeptDefault, sink string) bool {
	return slices.Contains(kept, KeptDefault{Sink: sink, What: KeptTypes})
}

// StateKeptTypes returns the advice to set the options that have the effect of KeptTypes.
func StateKeptTypes() phrase.Phrase {
	nanoseconds := phrase.Option("time_unit", "ns").InGo("filesink.Target.Nanoseconds")
	return phrase.Of("%s%s", phrase.Set(nanoseconds), phrase.ByLanguage{SQL: " and sql_types = false"})
}

// unstatedTypesError refuses KeptTypes for a sink that slots deliver, because they open it without the store's choices.
func unstatedTypesError(sink string) error {
	return phrase.NewError(batch.Permanent, batch.CodePlanChanged, "open",
		fmt.Errorf("the files of sink %s have other types than a new sink writes, and its slots cannot know that", sink),
		phrase.Of("%s; or let the master deliver it", StateKeptTypes()))
}

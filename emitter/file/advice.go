package file

import (
	"fmt"
	"strconv"

	"github.com/tridentd/tridentd/internal/base/phrase"
)

// These are the settings that the remedies of this package mention.
var (
	columnsSetting    = phrase.Option("columns").InGo("file.Source.WithColumns")
	separatorSetting  = phrase.Option("separator").Where("under file").InGo("file.Format.Separator")
	rotateOn          = phrase.Option("rotate", "true").InGo("file.Source.Rotate(true)")
	rotateOff         = phrase.Option("rotate", "false").InGo("file.Source.Rotate(false)")
	arrivalSetting    = phrase.Option("order", "arrival").Where("under file").InGo("file.Source.OrderByArrival")
	nameOrderSetting  = phrase.Option("order", "name").Where("under file").InGo("file.Source.OrderByName")
	ignoreLogSetting  = phrase.Option("ignore_table_log", "true").Where("under file").InGo("file.Source.IgnoreTableLog")
	ignoreLostSetting = phrase.Option("ignore_lost_lines", "true").Where("under file").InGo("file.Source.IgnoreLostLines")
	utf16Setting      = phrase.Option("encoding", "utf-16le").Where("under file").InGo(`file.Format.Encoding = "utf-16le"`)
	otherLayout       = phrase.Option("layout", "lines", "values").InGo(`file.Format.Layout "lines" or "values"`)
)

func headerLineSetting(line int) phrase.Setting {
	return phrase.Option("header_line", strconv.Itoa(line)).InGo(fmt.Sprintf("file.Format.HeaderLine = %d", line))
}

func blankRowsSetting(rule string) phrase.Setting {
	return phrase.Option("blank_rows", rule).Where("under file").InGo(fmt.Sprintf("file.Format.BlankRows = %q", rule))
}

func compressionSetting(name string) phrase.Setting {
	return phrase.Option("compression", name).InGo(fmt.Sprintf("file.Format.Compression = %q", name))
}

// readAsContainer is the remedy for a Parquet or Avro file that is read as text.
func readAsContainer(format string) phrase.Phrase {
	return phrase.Set(phrase.Decode(format).InGo("container.Paths and container.Rows"))
}

var headerRemedy = phrase.Of("if the file has no header, name its columns with the setting %s; otherwise %s",
	columnsSetting, phrase.Set(phrase.Option("header_line").InGo("file.Format.HeaderLine")))

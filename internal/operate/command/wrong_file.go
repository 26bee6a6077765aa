package command

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/usage"
)

// missingFileError says that a command's arguments do not begin with a pipeline's file.
type missingFileError struct {
	args []string
	// takesOnlyFile is set if the command has no other argument.
	takesOnlyFile bool
}

func (e *missingFileError) Error() string {
	if len(e.args) == 0 {
		return "name the pipeline's file"
	}
	return e.args[0] + ": no such file"
}

// maxSuggestedFiles is how many pipeline files of the current directory an error offers.
const maxSuggestedFiles = 3

// suggestFile adds the command lines that the user may have meant to an error about a missing file. It returns other
// errors unchanged. command is the command line without its arguments.
func suggestFile(err error, command string) error {
	missing, ok := errors.AsType[*missingFileError](err)
	if !ok || len(missing.args) > 0 && namesFile(missing.args[0]) {
		return err
	}
	files, rest := missing.meant(pipelineFilesHere())
	var lines strings.Builder
	for _, file := range files {
		lines.WriteString("\n  " + command)
		for _, arg := range append([]string{file}, rest...) {
			lines.WriteString(" " + cmdline.Quote(arg))
		}
	}
	return fmt.Errorf("%w; the first argument is a pipeline in SQL or YAML:%s", err, lines.String())
}

// meant returns those of the given files that the user may have meant, and the arguments that would follow them.
func (e *missingFileError) meant(here []string) (files, rest []string) {
	for _, file := range here {
		if len(e.args) > 0 && e.args[0]+filepath.Ext(file) == file {
			files = append(files, file)
		}
	}
	if len(files) > 0 { // only the extension is missing
		return files, e.args[1:]
	}
	if !e.takesOnlyFile {
		rest = e.args
	}
	if len(here) == 0 || len(here) > maxSuggestedFiles {
		return []string{"FILE"}, rest
	}
	return here, rest
}

// pipelineFilesHere returns the files in the current directory that are named like pipelines.
func pipelineFilesHere() []string {
	entries, _ := os.ReadDir(".") // without them, the advice has a placeholder
	var files []string
	for _, entry := range entries {
		name := entry.Name()
		isTest := strings.HasSuffix(name, "_test"+filepath.Ext(name))
		if isPipelineFile(name) && !isTest && !entry.IsDir() && !strings.HasPrefix(name, ".") {
			files = append(files, name)
		}
	}
	return files
}

// dataExtensions are the usual extensions of the files that a source reads.
var dataExtensions = []string{
	".csv", ".tsv", ".jsonl", ".ndjson", ".parquet", ".avro", ".log", ".gz", ".zst", ".bz2", ".xz",
}

// suggestInit returns the error for a file that could not be loaded as a pipeline. If the file is named like data, the
// error says how to get a pipeline that reads it.
func (h help) suggestInit(file string, err error) error {
	command := fmt.Sprintf("%s init --sql %s", h.program, cmdline.Quote(file))
	switch ext := strings.ToLower(filepath.Ext(file)); {
	case slices.Contains(dataExtensions, ext):
		return usage.Errorf("%s is data, not a pipeline in SQL or YAML. To write a pipeline that reads it, run:\n  %s", file, command)
	case ext == ".json" || ext == ".txt": // these may also hold a pipeline with a mistake
		return usage.Errorf("%w\nIf %s is data, write a pipeline that reads it:\n  %s", err, file, command)
	}
	return usage.Wrap(err)
}

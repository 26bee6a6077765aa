package ownoutput

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// sinkFile matches the name of a file of any file sink, and captures its Files.Prefix.
var sinkFile = regexp.MustCompile(`^(.+?)(-r\d+)?(-\d{20}){1,2}\.`)

// SinkPrefix returns Files.Prefix for a file that is named like the output of a file sink.
func SinkPrefix(path string) (prefix string, isOutput bool) {
	match := sinkFile.FindStringSubmatch(filepath.Base(path))
	if match == nil {
		return "", false
	}
	return match[1], true
}

// FormerAmong returns the output among some files that sinks of the pipeline have written, other than those in s.Files.
// It recognizes them by the progress that each sink leaves in its directory.
func (s Set) FormerAmong(paths []string) (former []Files) {
	seen := map[Files]bool{}
	for _, path := range paths {
		prefix, isOutput := SinkPrefix(path)
		if !isOutput {
			continue
		}
		if _, isCurrent := s.FilesWith(path); isCurrent {
			continue
		}
		for f := (Files{Dir: filepath.Dir(path), Prefix: prefix}); !seen[f]; f.Dir = filepath.Dir(f.Dir) {
			seen[f] = true
			if s.hasProgress(f) {
				former = append(former, f)
			}
		}
	}
	return former
}

func (s Set) hasProgress(f Files) bool {
	sink := strings.TrimPrefix(f.Prefix, s.Pipeline+".") // see InSharedDir
	_, err := os.Stat(filepath.Join(f.Dir, ProgressDir, s.Pipeline+"."+sink))
	return err == nil
}

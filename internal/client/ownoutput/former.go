package ownoutput

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// sinkFile matches the name of a file of any file sink, and captures its Files.Prefix.
var sinkFile = regexp.MustCompile(`^(.+?)(-r\d+)?(-\d{20}){1,2}\.`)

// FormerAmong returns the output among some files that sinks of the pipeline have written, other than those in s.Files.
// It recognizes them by the progress that each sink leaves in its directory.
func (s Set) FormerAmong(paths []string) (former []Files) {
	seen := map[Files]bool{}
	for _, path := range paths {
		match := sinkFile.FindStringSubmatch(filepath.Base(path))
		if match == nil {
			continue
		}
		if _, isCurrent := s.FilesWith(path); isCurrent {
			continue
		}
		for f := (Files{Dir: filepath.Dir(path), Prefix: match[1]}); !seen[f]; f.Dir = filepath.Dir(f.Dir) {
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

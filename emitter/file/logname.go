package file

import (
	"cmp"
	"os"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/internal/base/sorting"
)

// logName is a file name, split into the name of the log and the parts that rotation has added.
type logName struct {
	log        string // the name of the log that is being written
	suffix     string // the number or date of a rotated file
	compressed bool
}

var (
	rotationSuffix = regexp.MustCompile(`^(.*?[^/])([._-])(\d[\d._T:-]*)$`)
	rotationInfix  = regexp.MustCompile(`^(.*?[^/])[._-]\d[\d._T:-]*(\.[A-Za-z]+)$`)
	datedInfix     = regexp.MustCompile(`[._-]\d{4}[._-]?\d\d[._-]?\d\d[\d._T:-]*\.[A-Za-z]+$`)
)

// isForeignCompression reports whether an extension is that of a compression for which there is no reader.
func isForeignCompression(ext string) bool {
	return ext == ".Z" || slices.Contains([]string{".xz", ".lzma", ".lz", ".lzo", ".zip", ".7z"}, strings.ToLower(ext))
}

// uncompressed returns a name without the extension of its compression.
func uncompressed(name string) string {
	if ext := path.Ext(name); compressionByExtension[strings.ToLower(ext)] != "" || isForeignCompression(ext) {
		return strings.TrimSuffix(name, ext)
	}
	return name
}

// stem returns a file name without its extensions for format and compression, so a.json, a.gz and a.json.gz all have
// the stem a. An extension that contains a digit, as in a.1, is kept.
func stem(name string) string {
	name = uncompressed(name)
	if ext := path.Ext(name); !strings.ContainsAny(ext, "0123456789") {
		return strings.TrimSuffix(name, ext)
	}
	return name
}

// originalStems returns the stems of all names that a file may have had before it was rotated or compressed.
func originalStems(name string) []string {
	log := parseLogName(name).log
	stems := []string{stem(name), stem(log), stem(rotationInfix.ReplaceAllString(log, "$1$2"))}
	for path.Ext(name) != "" {
		name = strings.TrimSuffix(name, path.Ext(name))
		stems = append(stems, stem(name))
	}
	slices.Sort(stems)
	return slices.Compact(stems)
}

func parseLogName(name string) logName {
	n := logName{log: uncompressed(name)}
	n.compressed = n.log != name
	// app.log-1, syslog.1 and messages-20260131 are rotated files, and part-0001 is not.
	m := rotationSuffix.FindStringSubmatch(n.log)
	if m != nil && (m[2] == "." || path.Ext(m[1]) != "" || len(m[3]) >= len("20060102")) {
		n.log, n.suffix = m[1], m[3]
	}
	return n
}

func (n logName) rotated() bool { return n.suffix != "" || n.compressed }

// maxAge is the highest suffix that is taken for an age.
const maxAge = 999

// age returns the suffix if it is a number that each rotation raises, as in app.log.2.
func (n logName) age() (age int, ok bool) {
	age, err := strconv.Atoi(n.suffix)
	return age, err == nil && age <= maxAge && (n.suffix[0] != '0' || age == 0 && len(n.suffix) <= 3)
}

// compareAge orders the files of one log from the oldest to the one that is being written.
func (n logName) compareAge(m logName) int {
	rank := func(n logName) (class, index int) {
		switch age, ok := n.age(); {
		case n.suffix == "":
			return 2, 0
		case ok:
			return 1, -age
		}
		return 0, 0
	}
	nClass, nIndex := rank(n)
	mClass, mIndex := rank(m)
	plain := func(n logName) int {
		if n.compressed {
			return 0
		}
		return 1
	}
	return cmp.Or(nClass-mClass, nIndex-mIndex, strings.Compare(n.suffix, m.suffix), plain(n)-plain(m))
}

// withRotated returns the files that exist, plus any files that are named like rotated copies, in their directories and
// in those that findOldDirs has found.
func (e *Emitter) withRotated(files []found) []found {
	logs, listed := map[string]bool{}, map[string]bool{}
	for _, file := range files {
		logs[parseLogName(file.name).log], listed[file.name] = true, true
	}
	for _, g := range e.generations() {
		if !listed[g.id.Topic] && e.source.matches(g.id.Topic) {
			logs[g.id.Topic] = true
		}
	}
	files = slices.DeleteFunc(slices.Clone(files), func(file found) bool { return file.info == nil })
	dirs := map[string]bool{}
	for log := range logs { // order: a set is made
		dirs[path.Dir(log)] = true
	}
	for dir := range dirs { // order: the result is sorted
		entries, _ := os.ReadDir(resolve(e.dir, dir)) // a directory that cannot be listed has no rotated files
		for _, entry := range entries {
			name := path.Join(dir, entry.Name())
			if listed[name] {
				continue
			}
			kin, like := rotatedSibling, parseLogName(name).log
			if log := like; !logs[log] {
				kin, like = similarName, rotationInfix.ReplaceAllString(log, "$1$2")
				if !logs[like] {
					like = strings.TrimSuffix(log, path.Ext(log))
				}
			}
			if !logs[like] {
				continue
			}
			at := location{name, resolve(e.dir, name)}
			if info, err := os.Stat(at.path); err == nil && info.Mode().IsRegular() {
				files = append(files, found{location: at, info: info, kin: kin, like: like})
			}
		}
	}
	for _, file := range e.inOldDirs(logs) {
		if !slices.ContainsFunc(files, func(f found) bool { return os.SameFile(f.info, file.info) }) {
			files = append(files, file)
		}
	}
	sorting.Sort(files, func(a, b found) int { return strings.Compare(a.name, b.name) })
	return files
}

// kinship says why a file is considered by a source that follows rotation.
type kinship uint8

const (
	byPaths        kinship = iota // the paths name it
	rotatedSibling                // it has the rotated name of a log, as app.log.1 has
	similarName                   // like app-1.log or app.log.old; it may be another log, so it starts no generation
)

package file

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/platform"
	"github.com/tridentd/tridentd/internal/format/hive"
)

// listWithoutLinks applies withoutLinks to a listing. A link may have moved to a file that was created during the
// listing, and would then be read instead of that file. A hard link may have been removed meanwhile, to publish its file
// under the other name. So a new link must be confirmed by a second listing.
func (e *Emitter) listWithoutLinks(list func() ([]found, error)) ([]found, error) {
	files, err := list()
	files, skipped := e.withoutLinks(files)
	if err == nil && slices.ContainsFunc(files, e.isNewLink) {
		files, err = list()
		files, skipped = e.withoutLinks(files)
	}
	e.warnOfHardLinks(skipped)
	return files, err
}

// alias is a name that is skipped, because its file is read under another.
type alias struct{ skipped, read found }

// isHardLink reports whether the names may be meant as two files. A temporary one only serves to publish the other.
func (a *alias) isHardLink() bool {
	if a.skipped.info == nil || temporary(a.skipped.path) {
		return false
	}
	if _, isHard := platform.HardLinked(a.skipped.info); !isHard {
		return false
	}
	skipped, _ := realPath(a.skipped.path)
	read, _ := realPath(a.read.path)
	return skipped != read
}

// warnOfHardLinks warns once, because tools that save space link distinct files whose bytes are equal.
func (e *Emitter) warnOfHardLinks(aliases []alias) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, a := range aliases {
		if !e.warned.hardLink && a.isHardLink() {
			e.warned.hardLink = true
			e.warn("hard link", a.skipped.name+" is skipped, because it is a hard link to "+a.read.name+
				"; so is any other hard link to a file that is read",
				phrase.Plain("if its records must count too, replace the link with a copy"))
		}
	}
}

func (e *Emitter) isNewLink(file found) bool {
	e.mu.Lock()
	isNew := e.isNew(file)
	e.mu.Unlock()
	if !isNew {
		return false
	}
	_, isHard := platform.HardLinked(file.info)
	return isHard || linksIn(file.path) > 0
}

// withoutLinks leaves one name for each file that links give several. It never removes a name that has a position.
func (e *Emitter) withoutLinks(files []found) (_ []found, skipped []alias) {
	paths := realPaths{}
	names := make(map[linkTarget][]found, len(files))
	for _, file := range files {
		if target, ok := paths.targetOf(file); ok {
			names[target] = append(names[target], file)
		}
	}
	readAs := map[string]found{} // by skipped name
	for _, same := range names { // order: a map is made
		if len(same) == 1 {
			continue
		}
		read := e.namesToRead(same)
		for _, file := range same {
			readAs[file.name] = read[0]
		}
		for _, file := range read {
			delete(readAs, file.name)
		}
	}
	kept := files[:0]
	for _, file := range files {
		if read, isSkipped := readAs[file.name]; isSkipped {
			skipped = append(skipped, alias{skipped: file, read: read})
		} else {
			kept = append(kept, file)
		}
	}
	return kept, skipped
}

// namesToRead chooses among the names of one file.
func (e *Emitter) namesToRead(same []found) []found {
	e.mu.Lock()
	defer e.mu.Unlock()
	read := slices.DeleteFunc(slices.Clone(same), func(file found) bool {
		f := e.parts[e.partitionOf(file.name)]
		return !e.begun[file.name] && (f == nil || f.gone && f.acked == 0)
	})
	if len(read) == 0 {
		return []found{slices.MinFunc(same, func(a, b found) int { return volatility(a) - volatility(b) })}
	}
	if len(read) > 1 && !e.rotates() { // rotated logs are identified by their content
		e.reportReadTwice(read[0], read[1])
	}
	return read
}

// reportReadTwice stops the run if the store has a position under two names of a file. Hard links get a warning, because
// they may have been two files when they were read. The caller holds e.mu.
func (e *Emitter) reportReadTwice(a, b found) {
	pathOfA, _ := realPath(a.path)
	pathOfB, _ := realPath(b.path)
	text := a.name + " and " + b.name + " are the same file, and its records count twice, " +
		"because the store has a position under each name"
	advice := phrase.Of("remove the link or leave it out of the paths; to correct the results, %s", cmdline.StartOver)
	switch {
	case pathOfA != "" && pathOfA == pathOfB:
		e.refused = cmp.Or(e.refused, misconfigured(errors.New(text), advice))
		e.signal()
	case !e.warned.link:
		e.warned.link = true
		e.warn("linked file", text, advice)
	}
}

// volatility ranks the names of one file by how likely they are to be removed or redirected.
func volatility(file found) int {
	rank := 2 * linksIn(file.path)
	if temporary(file.path) || hidden(file.path) {
		rank++
	}
	return rank
}

// linkTarget is equal for the names of a file that give the same records. It has the real path, unless the file has
// several hard links.
type linkTarget struct {
	path    string
	file    platform.FileID
	columns string // the directories NAME=VALUE in the name, which add to the records
}

// realPaths resolves symbolic links. It remembers the real path of each directory.
type realPaths map[string]string

// targetOf returns the linkTarget of a file. ok is false if the file cannot be reached.
func (dirs realPaths) targetOf(file found) (target linkTarget, ok bool) {
	if columns := hive.ColumnsOf(file.name); columns != nil {
		target.columns = fmt.Sprintf("%q", columns)
	}
	if file.info != nil {
		if target.file, ok = platform.HardLinked(file.info); ok {
			return target, true
		}
	}
	target.path, ok = dirs.of(file.path)
	return target, ok
}

// of returns the absolute path of a file without links. ok is false if the file cannot be reached.
func (dirs realPaths) of(path string) (_ string, ok bool) {
	if isLink(path) {
		return realPath(path)
	}
	dir := filepath.Dir(path)
	if dirs[dir] == "" {
		if dirs[dir], ok = realPath(dir); !ok {
			return "", false
		}
	}
	return filepath.Join(dirs[dir], filepath.Base(path)), true
}

func realPath(path string) (_ string, ok bool) {
	path, err := filepath.Abs(path)
	if err == nil {
		path, err = filepath.EvalSymlinks(path)
	}
	return path, err == nil
}

func isLink(path string) bool {
	info, err := os.Lstat(path)
	return err == nil && info.Mode()&fs.ModeSymlink != 0
}

// maxLinks ends the count in a loop of links.
const maxLinks = 40

// linksIn counts the symbolic links that lead to a file: the elements of its path, and the links that those point to.
func linksIn(path string) (n int) {
	for ; path != filepath.Dir(path); path = filepath.Dir(path) {
		for link := path; n < maxLinks; n++ {
			target, err := os.Readlink(link)
			if err != nil {
				break
			}
			link = resolve(filepath.Dir(link), target)
		}
	}
	return n
}

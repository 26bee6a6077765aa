package lake

import (
	"bytes"
	"fmt"
	"math/bits"
	"regexp"
	"slices"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"
)

// manifestEntries is the number of files at which a manifest ends. Removing a file rewrites its whole manifest.
const manifestEntries = 2048

// manifestKind is what the files of one manifest have in common.
type manifestKind struct {
	content iceberg.ManifestContent
	spec    int32
}

// manifestSet writes manifests for a change, and counts the files that they add and remove.
type manifestSet struct {
	change         *Change
	open           []*openManifest
	done           []iceberg.ManifestFile
	added, removed tally
}

type openManifest struct {
	manifestKind
	*iceberg.ManifestWriter
	buffer  bytes.Buffer
	entries int
}

func (t *Table) specByID(id int32) (*iceberg.PartitionSpec, error) {
	if spec := t.Metadata().PartitionSpecByID(int(id)); spec != nil {
		return spec, nil
	}
	return nil, fmt.Errorf("the %s has no partitioning with the ID %d", t, id)
}

// add adds a new file.
func (s *manifestSet) add(file iceberg.DataFile) error {
	s.added.count(file)
	return s.write(iceberg.NewManifestEntry(iceberg.EntryStatusADDED, &s.change.ID, nil, nil, file), (*iceberg.ManifestWriter).Add)
}

// rewrite copies the live entries of a manifest, and marks some of them as removed.
func (s *manifestSet) rewrite(manifest iceberg.ManifestFile, removed map[fileID]bool) error {
	for entry, err := range manifest.Entries(s.change.table.fs, true) {
		if err != nil {
			return err
		}
		as := (*iceberg.ManifestWriter).Existing
		if removed[idOf(entry.DataFile())] {
			s.removed.count(entry.DataFile())
			as = (*iceberg.ManifestWriter).Delete
		}
		if err := s.write(entry, as); err != nil {
			return err
		}
	}
	return nil
}

func (s *manifestSet) write(entry iceberg.ManifestEntry, as func(*iceberg.ManifestWriter, iceberg.ManifestEntry) error) error {
	kind := manifestKind{iceberg.ManifestContentData, entry.DataFile().SpecID()}
	if entry.DataFile().ContentType() != iceberg.EntryContentData {
		kind.content = iceberg.ManifestContentDeletes
	}
	m, err := s.manifestFor(kind)
	if err != nil {
		return err
	}
	if err := as(m.ManifestWriter, entry); err != nil {
		return err
	}
	m.entries++
	if m.entries < manifestEntries {
		return nil
	}
	return s.finish()
}

func (s *manifestSet) manifestFor(kind manifestKind) (*openManifest, error) {
	for _, m := range s.open {
		if m.manifestKind == kind {
			return m, nil
		}
	}
	t := s.change.table
	spec, err := t.specByID(kind.spec)
	if err != nil {
		return nil, err
	}
	m := &openManifest{manifestKind: kind}
	m.ManifestWriter, err = iceberg.NewManifestWriter(t.Metadata().Version(), &m.buffer, withAvroNames(spec), t.current.Schema(), s.change.ID,
		iceberg.WithManifestWriterContent(kind.content))
	s.open = append(s.open, m)
	return m, err
}

var avroName = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]*$`)

// withAvroNames replaces those names of a partitioning that Avro does not allow, which the library would use as they are.
// Readers of a manifest find the fields by their IDs.
func withAvroNames(spec *iceberg.PartitionSpec) iceberg.PartitionSpec {
	var fields []iceberg.PartitionField
	for _, f := range spec.Fields() {
		if !avroName.MatchString(f.Name) {
			f.Name = fmt.Sprintf("_partition_%d", f.FieldID)
		}
		fields = append(fields, f)
	}
	return iceberg.NewPartitionSpecID(spec.ID(), fields...)
}

// finish stores the open manifests.
func (s *manifestSet) finish() error {
	t := s.change.table
	for _, m := range s.open {
		if err := m.Close(); err != nil {
			return err
		}
		location := s.change.newLocation(t.metadataDir(), ".avro")
		manifest, err := m.ToManifestFile(location, int64(m.buffer.Len()), iceberg.WithManifestFileContent(m.content))
		if err != nil {
			return err
		}
		if err := t.fs.WriteFile(location, m.buffer.Bytes()); err != nil {
			return err
		}
		s.done = append(s.done, withEmptyBounds(manifest))
	}
	s.open = nil
	return nil
}

// withEmptyBounds corrects the description of a new manifest. The library writes a partition's bound as null if it is the
// empty string. Readers then take all values for null, and skip the whole manifest.
func withEmptyBounds(m iceberg.ManifestFile) iceberg.ManifestFile {
	summaries := m.Partitions()
	for _, s := range summaries {
		for _, bound := range []*[]byte{s.LowerBound, s.UpperBound} {
			if bound != nil && *bound == nil {
				*bound = []byte{}
			}
		}
	}
	return iceberg.NewManifestFile(m.Version(), m.FilePath(), m.Length(), m.PartitionSpecID(), m.SnapshotID()).
		Content(m.ManifestContent()).SequenceNum(m.SequenceNum(), m.MinSequenceNum()).
		AddedFiles(m.AddedDataFiles()).ExistingFiles(m.ExistingDataFiles()).DeletedFiles(m.DeletedDataFiles()).
		AddedRows(m.AddedRows()).ExistingRows(m.ExistingRows()).DeletedRows(m.DeletedRows()).
		Partitions(summaries).Build()
}

// fanIn is how many files or manifests of similar size are merged. Each entry is thus rewritten only a few times.
const fanIn = 8

// tierOf returns the logarithm of a size to the base fanIn.
func tierOf(size int64) int { return (bits.Len64(uint64(size)) + 2) / 3 }

// crowdedManifests returns the locations of those manifests of the writer that should be merged.
func (t *Table) crowdedManifests(all []iceberg.ManifestFile) (crowded []string) {
	if !t.current.Properties().GetBool(table.ManifestMergeEnabledKey, true) {
		return nil
	}
	type class struct {
		manifestKind
		tier int
	}
	classes := map[class][]string{}
	for _, m := range all {
		entries := int64(m.AddedDataFiles() + m.ExistingDataFiles())
		if t.owns(m.FilePath()) && entries < manifestEntries/4 {
			c := class{manifestKind{m.ManifestContent(), m.PartitionSpecID()}, tierOf(entries)}
			classes[c] = append(classes[c], m.FilePath())
		}
	}
	for _, locations := range classes { // order: sorted below
		if len(locations) >= fanIn {
			crowded = append(crowded, locations...)
		}
	}
	slices.Sort(crowded)
	return crowded
}

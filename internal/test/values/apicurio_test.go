package values

import (
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/tridentd/tridentd/connect/schema"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

// pythonDescriptor is what Confluent's serializer for Python registers for
// message Order { int32 order_id = 1; int32 amount = 2; }. Its fields have no JSON names.
const pythonDescriptor = "CgtvcmRlci5wcm90byIpCgVPcmRlchIQCghvcmRlcl9pZBgBIAEoBRIOCgZhbW91bnQYAiABKAViBnByb3RvMw=="

func TestRealApicurio(t *testing.T) {
	if !testenv.Full() {
		t.Skip("it needs Apicurio and runs with scripts/test --full")
	}
	t.Parallel()
	url := testenv.OwnRegistry(t)
	client := must(sr.NewClient(sr.URLs(url)))
	const subject = "rows-value"
	run := func(name string, test func(t *testing.T, b broker)) {
		t.Run(name, func(t *testing.T) {
			defer func() { must(client.DeleteSubject(t.Context(), subject, sr.SoftDelete)) }()
			test(t, newBroker(t))
		})
	}
	protect := func(level string) func() {
		return func() {
			config := map[string]string{"compatibility": level}
			check(t, client.Do(t.Context(), http.MethodPut, "/config/"+subject, config, nil))
		}
	}
	register := func(s sr.Schema) int { return must(client.RegisterSchema(t.Context(), subject, s, -1, -1)) }

	run("an incompatible edit", func(t *testing.T, b broker) {
		refusesIncompatibleEdit(t, b, url, true, protect("BACKWARD"))
	})
	run("a derived schema", func(t *testing.T, b broker) {
		derivesSchema(t, b, url, protect("FULL_TRANSITIVE"))
		if versions := must(client.SubjectVersions(t.Context(), subject)); len(versions) != 2 {
			t.Errorf("the subject has the versions %v", versions)
		}
	})
	run("a descriptor from Python", func(t *testing.T, b broker) {
		id := register(sr.Schema{Type: sr.TypeProtobuf, Schema: pythonDescriptor})
		b.produce("rows", nil, append(schema.AppendID(nil, id), "\x00\x08\x01\x10\x64"...))
		p := newProject(t)
		p.run(0, b.withRegistry(url)+strings.Replace(totalOfRows, "'avro'", "'protobuf'", 1))
		p.expectCSV("total", "1,100")
	})
	run("unknown IDs", func(t *testing.T, b broker) {
		id := register(sr.Schema{Schema: recordOfInts("amount")})
		aGUID := append([]byte{1}, "sixteen bytes..."...)
		tooLarge := []byte("\x00\xff\xff\xff\xff\x02")
		for _, value := range [][]byte{ints(id, 1), ints(id+1, 2), ints(0, 2), tooLarge, aGUID} {
			b.produce("rows", nil, value)
		}
		p := newProject(t)
		p.run(0, b.withRegistry(url)+totalOfRows)
		p.expectCSV("total", "1,1")
		late := register(sr.Schema{Schema: strings.Replace(recordOfInts("amount"), `"R"`, `"Late"`, 1)})
		if late != id+1 {
			t.Fatalf("the ID after %d is %d", id, late)
		}
		p.exits(0, "replay", "--verify")
	})
}

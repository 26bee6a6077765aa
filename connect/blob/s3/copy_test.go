package s3

import (
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/connect/blob/s3test"
)

func TestAnObjectAboveTheCopyLimitIsCopiedInParts(t *testing.T) {
	s := s3test.New(t)
	s.CopyLimit = 4
	u, err := url.Parse(s.Place(s3test.Bucket, ""))
	if err != nil {
		t.Fatal(err)
	}
	d, err := dial(t.Context(), u)
	if err != nil {
		t.Fatal(err)
	}
	d.(*driver).copyPart = 4
	for _, content := range []string{"abcdefghi", "abcdefgh", "abcd"} {
		from := "a b/" + content // the key of each object is a prefix of the earlier ones
		if err := d.Create(t.Context(), from, strings.NewReader(content)); err != nil {
			t.Fatal(err)
		}
		if err := d.Copy(t.Context(), "to", from); err != nil || string(s.Objects()["to"]) != content {
			t.Errorf("the copy of %q is %q, %v", content, s.Objects()["to"], err)
		}
	}

	aborted := false
	s.Refuse = func(r *http.Request) (int, string) {
		aborted = aborted || r.Method == http.MethodDelete && r.URL.Query().Has("uploadId")
		if r.URL.Query().Get("partNumber") == "2" {
			return http.StatusBadRequest, "ExpiredToken"
		}
		return 0, ""
	}
	if err := d.Copy(t.Context(), "to", "a b/abcdefghi"); err == nil || !aborted || string(s.Objects()["to"]) != "abcd" {
		t.Errorf("a failed copy leaves %q, %v; aborted: %t", s.Objects()["to"], err, aborted)
	}
}

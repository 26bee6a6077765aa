package sql

import (
	"time"

	"github.com/tridentd/tridentd/internal/lang/setting"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlfile"
)

func viewTimeoutField() *setting.Field {
	return &setting.Field{
		Name: "view_timeout", Kind: setting.Duration,
		Doc: "Suspends a view that has worked this long on one batch, on far more rows than the batch has. 0 suspends none.",
	}
}

// readViewTimeouts takes view_timeout from the file's settings, and checks the option timeout of each view.
func (s *script) readViewTimeouts(r *setting.Reader, settings *setting.Node) {
	if n := settings.Get("view_timeout"); n != nil {
		s.viewTimeouts.Default = n.Duration
	}
	s.viewTimeouts.Own = map[string]time.Duration{}
	for _, q := range s.content.Views {
		v, given := s.single(q.Options, "timeout")
		if !given {
			continue
		}
		if n := s.readingValues(r, []sqlfile.Literal{v})(viewTimeoutField(), "timeout", s.pos(v.At)); n != nil {
			s.viewTimeouts.Own[q.Name] = n.Duration
		}
	}
}

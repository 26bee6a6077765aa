package run

import "slices"

// ServesWhileMigrating reports whether a run answers reads, and is unready only because of the migration at its start.
func (s *Supervisor) ServesWhileMigrating() bool {
	if _, err := s.store.current(); err != nil || s.member != nil {
		return false
	}
	for { // the reason includes the migration's progress, so retry if that changes between the reads
		migrating := s.health.get().migrating
		reasons := s.Status().Reasons
		if migrating == s.health.get().migrating {
			return migrating != "" && slices.Equal(reasons, []string{migrating})
		}
	}
}

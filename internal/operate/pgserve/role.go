package pgserve

import "github.com/jackc/pgx/v5/pgproto3"

// inHotStandby is the setting by which a client with target_session_attrs chooses among several hosts.
const inHotStandby = "in_hot_standby"

// reportRole sends inHotStandby at the login, and again after the process has taken or lost the lead.
func (s *session) reportRole() {
	if now := onOff(s.server.pipeline.IsStandby()); now != s.inStandby {
		s.inStandby = now
		s.send(&pgproto3.ParameterStatus{Name: inHotStandby, Value: now})
	}
}

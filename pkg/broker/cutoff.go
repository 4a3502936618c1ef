package broker

import "errors"

var errCutOff = errors.New("the broker is cut off from the bookies")

// SetCutOff makes the broker close all connections of clients, new ones too, or serve them again. Clients stay with a broker
// for as long as it answers their pings, even after another one has taken their topics.
func (s *Server) SetCutOff(cutOff bool) { s.cutOff.Store(cutOff) }

package brokerd

// reload answers SIGHUP. A file with a fault changes nothing.
func (s *server) reload() {
	own, needRestart, report, err := s.conf.Reload()
	if err == nil {
		report.Log(s.log, "brokerd")
		err = s.broker.Settings.Reload(own)
	}
	switch {
	case err != nil:
		s.log.Error("the settings are not reloaded, and the broker goes on with those that it had", "error", err)
	case len(needRestart) > 0:
		s.log.Warn("settings reloaded; some of the changes take effect only after a restart", "needRestart", needRestart)
	default:
		s.log.Info("settings reloaded")
	}
}

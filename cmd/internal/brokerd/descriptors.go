package brokerd

// connectionLimit is how many connections clients may have so that file descriptors are left for the bookies, the admin API,
// gossip and files. Otherwise clients could take them all, and a broker that serves them well would fail its health checks.
//
// files is the limit of the process, 0 if unknown; most is brokerMaxConnections, 0 for no limit.
func connectionLimit(files uint64, most int) int {
	if files == 0 || files > 1<<30 {
		return most
	}
	room := max(int(files)-descriptorsForOthers-int(files/50), int(files/2))
	if most == 0 || most > room {
		return room
	}
	return most
}

// descriptorsForOthers are reserved in addition to 2 % of the limit. 100 of them are for connections that are accepted only to be
// refused.
const descriptorsForOthers = 200

package doctor

import (
	"fmt"
	"slices"
	"strings"

	"geminga/pkg/cli/units"
	"geminga/pkg/sys/selfreport"
)

const (
	// dollarsPerGiB is what AWS charges between zones. Findings name the price, since other clouds have other ones.
	dollarsPerGiB = 0.02
	// Traffic is reported from minAvoidable bytes a second on, which cost about five dollars a month, and from minAvoidableShare of
	// its hop on. Some always crosses, such as after an election.
	minAvoidable      = 100_000
	minAvoidableShare = 0.1

	cloudPage = "docs/operating/cloud.md"
)

func racksOf(daemons []selfreport.Answer) (racks []string) {
	for _, d := range daemons {
		racks = append(racks, d.Rack, d.Storage.Rack)
	}
	slices.Sort(racks)
	return slices.DeleteFunc(slices.Compact(racks), func(rack string) bool { return rack == "" })
}

// checkBrokerRacks finds the settings that keep brokers from using the racks of the bookies, and from surviving the loss of one.
func checkBrokerRacks(f *facts, found *findings) {
	ofBookies, ofBrokers := racksOf(f.bookies()), racksOf(f.brokers())
	for _, ns := range f.Namespaces {
		for _, rack := range ns.PreferredRacks {
			if !slices.Contains(ofBrokers, rack) {
				found.add(fmt.Sprintf("Namespaces prefer the rack %s, which has no broker.", rack),
					"Start a broker there, or correct the policy preferred-racks.", ns.Name)
			}
		}
	}
	if len(ofBookies) < 2 {
		return
	}
	for _, b := range f.brokers() {
		switch {
		case b.Rack == "":
			found.add("Some brokers name no rack, so most of their traffic crosses racks.", "Set rack on every broker: "+cloudPage+".", b.Name)
		case !slices.Contains(ofBookies, b.Rack):
			found.add("Some brokers are in a rack without a bookie, so all their writes and reads cross racks.",
				"Use the names that the bookies have ("+strings.Join(ofBookies, ", ")+"), or add a bookie.", b.Name+" ("+b.Rack+")")
		}
	}
	if len(f.Brokers) > 1 && !slices.ContainsFunc(f.Brokers, func(b selfreport.Answer) bool {
		return b.Daemon == nil || b.Rack == "" || b.Rack != ofBrokers[0]
	}) {
		found.add("No broker would be left without the rack "+ofBrokers[0]+".", "Run brokers in each rack.")
	}
}

// rate adds up the bytes a second of all brokers on a hop.
func (f *facts) rate(hop, peerRack string) (sum float64) {
	for _, b := range f.brokers() {
		for _, t := range b.Traffic {
			if t.Hop == hop && t.PeerRack == peerRack {
				sum += t.BytesPerSecond
			}
		}
	}
	return sum
}

// checkTraffic reports what has lately crossed racks without need.
func checkTraffic(f *facts, found *findings) {
	for _, c := range []struct{ hop, what, advice string }{
		{"append", "Brokers write %s to bookies in other racks", "Each rack needs a writable bookie that leads a group."},
		{"read", "Brokers read %s from bookies in other racks", "Each group needs a replica in each rack, which is not catching up."},
		{"consume", "Kafka consumers that name their rack get %s from other racks",
			"Their topics need a replication factor of at least the number of racks, and their racks a broker."},
	} {
		other := f.rate(c.hop, "other")
		if other >= minAvoidable && other >= minAvoidableShare*(other+f.rate(c.hop, "same")) {
			found.add(priced(c.what, other), c.advice+" See "+cloudPage+".")
		}
	}
	racks := float64(len(racksOf(f.brokers())))
	prefersRacks := slices.ContainsFunc(f.Namespaces, func(ns selfreport.Namespace) bool { return len(ns.PreferredRacks) > 0 })
	if racks < 2 || prefersRacks || f.rate("consume", "same")+f.rate("consume", "other") > 0 {
		return
	}
	if crossing := f.rate("consume", "unknown") * (racks - 1) / racks; crossing >= minAvoidable {
		found.add(priced("No consumer names its rack, so about %s go to consumers in other racks", crossing),
			"Set client.rack on Kafka consumers, and the policy preferred-racks for Pulsar's. See "+cloudPage+".")
	}
}

func priced(format string, bytesPerSecond float64) string {
	const secondsInMonth = 365 * 86_400 / 12
	dollars := bytesPerSecond * secondsInMonth / (1 << 30) * dollarsPerGiB
	return fmt.Sprintf(format+". At %.2f dollars a GiB, that is %s dollars a month.",
		units.RoughSize(int64(bytesPerSecond))+"/s", dollarsPerGiB, units.Count(int64(dollars+0.5)))
}

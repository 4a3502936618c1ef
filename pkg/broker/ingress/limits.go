package ingress

import (
	"errors"
	"fmt"
	"net"
	"sync"

	"geminga/pkg/broker/serving"
)

// Limits bound what clients may have and ask for. 0 is no limit.
type Limits struct {
	Connections      int // brokerMaxConnections
	ConnectionsPerIP int // brokerMaxConnectionsPerIp

	// Of one connection: maxProducersPerConnection, maxConsumersPerConnection, and maxPendingRequestsPerConnection, the
	// lookups and openings of producers and consumers that are not answered yet.
	Producers, Consumers, Requests int

	Lookups       int                   // maxConcurrentLookupRequest: of all connections, at a time; others wait
	TopicLoads    int                   // maxConcurrentTopicLoadRequest: at a time, others wait
	IdleTopics    int                   // brokerMaxOpenIdleTopics: beyond it, those that have been idle longest are closed
	SubscribeRate serving.SubscribeRate // subscribeThrottlingRatePerConsumer in subscribeRatePeriodPerConsumerInSecond
}

// Validate returns an error that names the setting with a wrong value.
func (l *Limits) Validate(check func(ok bool, format string, args ...any)) {
	for _, n := range []int{
		l.Connections, l.ConnectionsPerIP, l.Producers, l.Consumers, l.Requests, l.Lookups, l.TopicLoads, l.IdleTopics,
		l.SubscribeRate.Times,
	} {
		check(n >= 0, "a limit is %d", n)
	}
	check(l.SubscribeRate.Times == 0 || l.SubscribeRate.Period > 0, "subscribeRatePeriodPerConsumerInSecond is %v",
		l.SubscribeRate.Period)
}

var (
	errTooManyConns = errors.New("Reached the maximum number of connections") //nolint:staticcheck // Pulsar's words
	// ErrTooManyHandles refuses a producer or consumer beyond Limits.
	ErrTooManyHandles = errors.New("this connection has as many producers or consumers as it may have")
)

// extraConnsToRefuse is how many connections beyond the limit are accepted in order to get an ERROR. Further ones are just
// closed.
const extraConnsToRefuse = 100

// maxConns is the number of connections at which the event loops close new ones.
func maxConns(most int) int {
	if most == 0 {
		return 0
	}
	return most + extraConnsToRefuse
}

// connections counts the connections that are served, also by the address of the client. Any goroutine.
type connections struct {
	limit, limitPerIP int
	mu                struct {
		sync.Mutex
		all  int
		byIP map[string]int // only with limitPerIP
	}
}

// enter returns why a connection is not to be served; nil means that leave must follow.
func (l *connections) enter(remote net.Addr) error {
	if l.limit == 0 && l.limitPerIP == 0 {
		return nil
	}
	ip := hostOf(remote)
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.limit > 0 && l.mu.all >= l.limit:
		return errTooManyConns
	case l.limitPerIP > 0 && l.mu.byIP[ip] >= l.limitPerIP:
		return fmt.Errorf("%w on address %s", errTooManyConns, ip)
	}
	l.mu.all++
	if l.limitPerIP > 0 {
		if l.mu.byIP == nil {
			l.mu.byIP = map[string]int{}
		}
		l.mu.byIP[ip]++
	}
	return nil
}

func (l *connections) leave(remote net.Addr) {
	if l.limit == 0 && l.limitPerIP == 0 {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.all--
	if l.limitPerIP > 0 {
		ip := hostOf(remote)
		l.mu.byIP[ip]--
		if l.mu.byIP[ip] == 0 {
			delete(l.mu.byIP, ip)
		}
	}
}

func hostOf(a net.Addr) string {
	if tcp, ok := a.(*net.TCPAddr); ok {
		return tcp.IP.String()
	}
	return a.String()
}

// CheckCount refuses one more producer or consumer on a connection that has n.
func CheckCount(n, most int) error {
	if most > 0 && n >= most {
		return ErrTooManyHandles
	}
	return nil
}

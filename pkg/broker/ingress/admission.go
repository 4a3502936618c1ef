package ingress

import (
	"cmp"
	"time"

	"geminga/pkg/broker/serving"
)

// Admission is the limits on memory, rates and buffers at which a broker stops reading from clients.
type Admission struct {
	MaxDirectMemory  int64           // maxDirectMemoryMB: budget of all I/O buffers; default 512 MiB; negative: not known
	MaxPublishBuffer int64           // maxMessagePublishBufferSizeInMB; default half the budget, at least 64 MiB; negative: no limit
	FrameMemory      FrameMemoryMode // inProgressRequestFrameMemoryLimitEnabled

	BrokerRate serving.Rate // brokerPublisherThrottlingMaxMessageRate, …MaxByteRate
	TopicRate  serving.Rate // maxPublishRatePerTopicInMessages, …InBytes

	HighWater int // pulsarChannelWriteBufferHighWaterMark; 64 KiB
	LowWater  int // pulsarChannelWriteBufferLowWaterMark; 32 KiB, or half of HighWater
	// MaxOutbound is maxOutboundBufferSizeInMB: what clients have not read, of all connections together, beyond which each
	// gets more only when it has read all; default a quarter of the budget, at least 32 MiB; negative: no limit.
	MaxOutbound       int64
	PauseIfUnwritable bool // pulsarChannelPauseReceivingRequestsIfUnwritable
	// After such a pause, for Cooldown, CooldownRate requests a second (pulsarChannelPauseReceivingCooldownMs,
	// …CooldownRateLimitPerSecond); 0: no cooldown.
	Cooldown     time.Duration
	CooldownRate int

	// brokerAdaptiveRecvByteBufAllocator{Minimum,Initial,Maximum}Size; 1 KiB, 16 KiB, 1 MiB
	RecvMin, RecvStart, RecvMax int
}

// EnsureDefaults fills in what is not set.
func (a *Admission) EnsureDefaults() {
	a.MaxDirectMemory = cmp.Or(a.MaxDirectMemory, 512<<20)
	a.MaxPublishBuffer = cmp.Or(a.MaxPublishBuffer, max(64<<20, a.MaxDirectMemory/2))
	a.HighWater = cmp.Or(a.HighWater, 64<<10)
	a.MaxOutbound = cmp.Or(a.MaxOutbound, max(32<<20, a.MaxDirectMemory/4))
	a.LowWater = cmp.Or(a.LowWater, min(32<<10, a.HighWater/2))
	a.RecvMin = cmp.Or(a.RecvMin, 1<<10)
	a.RecvStart = cmp.Or(a.RecvStart, max(16<<10, a.RecvMin))
	a.RecvMax = cmp.Or(a.RecvMax, max(1<<20, a.RecvStart))
}

// Validate returns an error that names the setting with a wrong value.
func (a *Admission) Validate(check func(ok bool, format string, args ...any)) {
	check(a.FrameMemory <= FrameMemoryEnabled, "inProgressRequestFrameMemoryLimitEnabled is %d", a.FrameMemory)
	check(a.Cooldown >= 0 && a.CooldownRate >= 0, "pulsarChannelPauseReceivingCooldownMs is %v, …RateLimitPerSecond %d",
		a.Cooldown, a.CooldownRate)
	for _, r := range []serving.Rate{a.BrokerRate, a.TopicRate} {
		check(r.Messages >= 0 && r.Bytes >= 0, "publish rate is %d messages, %d bytes", r.Messages, r.Bytes)
	}
	check(0 < a.LowWater && a.LowWater < a.HighWater && a.HighWater <= 1<<30,
		"pulsarChannelWriteBufferLowWaterMark %d and …HighWaterMark %d are not in order", a.LowWater, a.HighWater)
	check(256 <= a.RecvMin && a.RecvMin <= a.RecvStart && a.RecvStart <= a.RecvMax && a.RecvMax <= 64<<20,
		"brokerAdaptiveRecvByteBufAllocatorMinimumSize %d, …InitialSize %d, …MaximumSize %d are not in order",
		a.RecvMin, a.RecvStart, a.RecvMax)
}

// minOutbound is how much unread output a client may always have before it is throttled without PauseIfUnwritable.
const minOutbound = 1 << 20

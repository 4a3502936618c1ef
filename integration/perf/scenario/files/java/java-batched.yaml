about: The highest rate of the Java client with its batches, to a Shared subscription.
generator: pulsar-perf
producers: 4
consumers: 4
type: Shared
batching: true
window: 40000
warmup: 3s
duration: 5s
goals: {cpuRatio: 10}

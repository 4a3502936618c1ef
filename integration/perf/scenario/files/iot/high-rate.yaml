about: Batched telemetry at a high fixed rate, read by five applications.
rate: 30000
batching: true
keys: 1
subscriptions: 5
consumers: 10

about: The highest rate with the client's own batches. Each producer has one key, so that a batch belongs to one consumer.
batching: true
keys: 1
window: 100000   # the client's default of 1,000 for each producer
duration: 10s
rounds: 3
goals: {cpuRatio: 10}

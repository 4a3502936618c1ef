extends: high-rate
about: Four of five applications join a live stream late and catch up, by the number of I/O loops.
subscriptions: 1
join: [1s, 1100ms, 1200ms, 3s]
duration: 6s
variants:
  - broker.numIOThreads=4
  - broker.numIOThreads=8
  - broker.numIOThreads=32

# Every key and its default. A file extends this one unless it has `extends: NAME` or `extends: FILE.yaml`.
about: ""             # a sentence for the report; not inherited

cluster: {brokers: 0, bookies: 0}   # both 0: a standalone
secure: false         # as make cluster SECURE=1: TLS everywhere, and tokens
broker: {}            # settings of brokerd, for the builds that perf starts
bookie: {}            # settings of bookied, likewise
env: {}               # environment of both, likewise

generator: go         # or pulsar-perf, which needs Maven and Java 21, and ignores keys and maxMiB
topics: 1
producers: 100        # each publishes to one of the topics
connections: 0        # clients that the producers share; 0: one each
keys: 100             # of each producer, used in turn
size: 128             # bytes of payload
rate: 0               # messages a second of all producers; 0: as fast as the window allows
window: 10000         # messages without a receipt, shared evenly among the producers
batching: false       # the client's own, with its defaults; by key if Key_Shared needs that
schema: false         # Avro

subscriptions: 1      # each reads all topics from the start of the run
consumers: 20         # of each subscription, a client each
receiverQueue: 0      # messages that a Pulsar consumer asks for in advance; 0: the client's 1,000
type: Key_Shared      # or Shared, Failover, Exclusive
join: []              # further subscriptions, whose consumers connect so long into the measurement
backlog: 0            # messages that are published for those before the measurement

restart:
  what: nothing       # or consumers, brokers, bookies; daemons restart one at a time
  every: 1s
  share: 0.1          # of each subscription's consumers, rounded up
  kill: false         # SIGKILL for daemons in place of SIGTERM

warmup: 1s            # the same load, checked but not measured
duration: 4s
maxMiB: 2048          # of payload: ends a measurement early; the warm-up may add a quarter of it
timeout: 20s          # without progress: the run is invalid
rounds: 2

variants: []          # KEY=VALUE,… each: the build runs once with each, in place of once
metrics: []           # gauges of brokerd, read once a second; the report has their peaks
goals: {}             # cpuRatio (beside a pulsar:// address), p99 (end to end), diskShare; not inherited

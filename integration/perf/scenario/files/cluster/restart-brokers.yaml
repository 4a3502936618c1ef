extends: cluster-steady
about: Brokers restart in turn under load. Deduplication drops what producers send again.
broker: {brokerDeduplicationEnabled: true}
restart: {what: brokers, every: 2s}
duration: 5s

extends: cluster-steady
about: Brokers restart in turn under load. Deduplication drops what producers send again.
broker: {brokerDeduplicationEnabled: true}
restart: {what: brokers, every: 1400ms}
duration: 5s

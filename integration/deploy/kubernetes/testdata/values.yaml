# Values that the chart of the older build has too.
tls: {secretName: tls}
tokens: {secretName: tokens}
clusterTls: {bookieSecretName: bookie, brokerSecretName: broker}
kafka: {port: 9092}
bookie:
  resources: {requests: {cpu: 50m}, limits: {memory: 512Mi}}
  settings: {journalMaxSizeMB: 16}
broker:
  resources: {requests: {cpu: 50m}, limits: {memory: 1Gi}}
  settings:
    brokerDeduplicationEnabled: true
    defaultRetentionTimeInMinutes: -1
    defaultRetentionSizeInMB: -1
    allowAutoTopicCreationType: partitioned
    defaultNumPartitions: 4
    kafkaGroupInitialRebalanceDelayMs: 0

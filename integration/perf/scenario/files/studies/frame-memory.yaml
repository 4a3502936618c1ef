about: The cost of tracking and limiting the memory that request frames keep.
topics: 8
producers: 80
connections: 10
keys: 125
rate: 20000
window: 1024
consumers: 1
duration: 3s
broker: {numIOThreads: 4, maxMessagePublishBufferSizeInMB: 256}
variants:
  - broker.inProgressRequestFrameMemoryLimitEnabled=DISABLED
  - broker.inProgressRequestFrameMemoryLimitEnabled=TRACKING
  - broker.inProgressRequestFrameMemoryLimitEnabled=AUTO
  - broker.inProgressRequestFrameMemoryLimitEnabled=ENABLED
metrics:
  - pulsar_broker_publish_in_progress_buffer_memory_usage_bytes
  - pulsar_broker_publish_in_progress_buffer_memory_throttled

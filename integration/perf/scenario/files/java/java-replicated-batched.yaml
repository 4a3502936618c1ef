extends: java-batched
about: The highest rate of the Java client with its batches, with three replicas.
cluster: {brokers: 1, bookies: 3}
goals: {cpuRatio: 5}

extends: max-batched
about: The highest rate with the client's own batches, with three replicas.
cluster: {brokers: 1, bookies: 3}
duration: 5s
rounds: 2
maxMiB: 1024
goals: {cpuRatio: 5}

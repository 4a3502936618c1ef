extends: max-batched
about: The highest rate with the client's own batches on three brokers and three bookies.
cluster: {brokers: 3, bookies: 3}
topics: 6
duration: 4s
rounds: 2
maxMiB: 512

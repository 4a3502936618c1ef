about: The highest rate of small messages on three brokers and three bookies.
cluster: {brokers: 3, bookies: 3}
topics: 6
maxMiB: 512

about: The highest rate of small messages, each sent alone, with three replicas.
cluster: {brokers: 1, bookies: 3}
duration: 5s
maxMiB: 1024
goals: {cpuRatio: 5}

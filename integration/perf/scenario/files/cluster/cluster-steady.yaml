extends: cluster-max
about: Latency at a steady rate on three brokers and three bookies.
rate: 2000
consumers: 4

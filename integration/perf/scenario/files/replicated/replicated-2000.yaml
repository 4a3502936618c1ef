extends: replicated-max
about: A steady rate with three replicas, one message every 500 µs.
rate: 2000
consumers: 4
goals: {cpuRatio: 5}

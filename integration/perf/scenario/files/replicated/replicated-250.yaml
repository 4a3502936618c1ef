extends: replicated-2000
about: The cost of a message that arrives alone, with three replicas.
rate: 250
duration: 8s
goals: {cpuRatio: 5}

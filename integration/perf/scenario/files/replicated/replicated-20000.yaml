extends: replicated-2000
about: A high steady rate without batches, with three replicas.
rate: 20000
goals: {cpuRatio: 5}

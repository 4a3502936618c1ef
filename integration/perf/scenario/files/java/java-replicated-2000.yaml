extends: java-replicated-batched
about: A steady rate of the Java client without batches, with three replicas.
producers: 100
rate: 2000
batching: false
goals: {cpuRatio: 5}

extends: replicated-batched
about: The highest rate of a few producers with large batches to a Shared subscription, with three replicas.
producers: 4
consumers: 4
type: Shared
window: 40000
goals: {cpuRatio: 5}

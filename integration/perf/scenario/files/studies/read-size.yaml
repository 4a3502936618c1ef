extends: loops
about: The entries that a dispatcher reads at once, with 500 producers at the highest rate.
variants:
  - broker.dispatcherMaxReadBatchSize=100
  - broker.dispatcherMaxReadBatchSize=500
  - broker.dispatcherMaxReadBatchSize=1000

about: The number of I/O loops, with 500 producers at the highest rate.
producers: 500
keys: 20
duration: 3s
variants:
  - broker.numIOThreads=1
  - broker.numIOThreads=2
  - broker.numIOThreads=4
  - broker.numIOThreads=8
  - broker.numIOThreads=32

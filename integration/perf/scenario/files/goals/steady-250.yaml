about: The cost of a message that arrives alone, one every 4 ms.
rate: 250
duration: 20s
rounds: 3
goals: {cpuRatio: 10}

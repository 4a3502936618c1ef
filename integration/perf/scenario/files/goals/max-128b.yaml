about: The highest rate of small messages, each sent alone.
rounds: 3
goals: {cpuRatio: 10}

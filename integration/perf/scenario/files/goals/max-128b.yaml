about: The highest rate of small messages, each sent alone.
duration: 10s
rounds: 3
goals: {cpuRatio: 10}

about: Latency at a steady rate, one message every 200 µs.
rate: 5000
duration: 10s
rounds: 3
goals: {cpuRatio: 10, p99: 3ms}

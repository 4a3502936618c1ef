about: The highest rate of 8 KiB messages.
size: 8192
window: 2000
duration: 10s
rounds: 3
goals: {cpuRatio: 10, diskShare: 0.85}

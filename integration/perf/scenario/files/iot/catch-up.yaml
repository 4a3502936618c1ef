about: An application returns to a backlog of 312 MiB, more than brokerd's cache, while producers and another application go on.
size: 32768
rate: 250
window: 1000
consumers: 4
backlog: 10000
duration: 5s
join: [500ms]

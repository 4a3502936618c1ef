about: Each producer waits for a receipt before it sends again, so any delay in the server lowers the rate.
producers: 16
window: 16
consumers: 4
warmup: 500ms
duration: 2s

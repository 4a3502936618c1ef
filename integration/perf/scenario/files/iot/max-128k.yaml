about: The highest rate of 128 KiB messages.
size: 131072
producers: 10
consumers: 4
window: 200
maxMiB: 512

extends: max-128k
about: The highest rate of 1 MiB messages.
size: 1048576
window: 40

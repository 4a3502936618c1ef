about: Gateways pass on the readings of 90,000 devices to three applications.
topics: 30
producers: 90
keys: 1000
rate: 1000
subscriptions: 3
consumers: 2

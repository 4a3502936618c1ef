about: Twenty applications read one topic.
rate: 1000
subscriptions: 20
consumers: 2

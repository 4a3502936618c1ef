about: A tenth of each application's consumers restarts every second.
rate: 2000
subscriptions: 2
consumers: 10
restart: {what: consumers}

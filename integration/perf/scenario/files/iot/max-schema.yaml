extends: max-128b
about: The highest rate of small messages with an Avro schema.
schema: true
duration: 4s
rounds: 2

# The older chart lets no clients in from outside. Its users did that themselves, with these values and own-services.yaml.
broker:
  env:
    - {name: HOST, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}
    - {name: INDEX, valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}}
  settings:
    advertisedListeners: own:pulsar+ssl://$(HOST):3015$(INDEX)
    bindAddresses: own:pulsar+ssl://0.0.0.0:26651
    kafkaListeners: SASL_SSL://:9092,OWN://:29092
    kafkaAdvertisedListeners: OWN://$(HOST):3035$(INDEX)
    kafkaProtocolMap: OWN:SASL_SSL

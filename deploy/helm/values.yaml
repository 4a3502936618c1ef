# docs/operating/kubernetes.md is the manual.

# What the names of all objects begin with. Empty: the release's name.
fullnameOverride: ""
clusterDomain: cluster.local

image:
  # Where you pushed brokerd and bookied, as registry.example.com/geminga.
  # Empty: the nodes already have the images of `make images`, and nothing is pulled.
  repository: ""
  tag: latest
  pullPolicy: IfNotPresent
  pullSecrets: []

# TLS for clients, on 6651 and 8443. It closes 6650 and 8080, unless broker.settings names those ports.
tls:
  # A Secret with tls.crt, tls.key and ca.crt.
  secretName: ""

# Authentication by tokens, and authorization.
tokens:
  # A Secret with `key`, which verifies tokens, and `token`, with which brokers call each other as a superuser.
  secretName: ""
  # For an RS, PS or ES algorithm, `key` is the public key.
  algorithm: HS256
  superUserRoles: [admin]

# TLS between the daemons. Each Secret has the files of `bookied certs create`: tls.crt, tls.key, ca.crt and gossip.keys.
clusterTls:
  bookieSecretName: ""
  brokerSecretName: ""

# A port for Kafka's clients, such as 9092; 0: none. `tls` and `tokens` apply to it: a token is the password of SASL PLAIN.
kafka:
  port: 0

# Transactions, for Pulsar's and Kafka's clients.
transactions:
  enabled: false

# Pulsar's WebSocket API, on the web port.
webSocket:
  enabled: false

# An object store for backups and tiered storage. The brokers know it by the name main.
objectStore:
  # As s3://bucket/prefix?region=NAME, with &endpoint=https://host:port for another server than Amazon's. Empty: none.
  url: ""
  # A Secret with accessKeyId and secretAccessKey.
  secretName: ""
  # Without a Secret, take the role of the pod or its node. broker.podSpec.serviceAccountName chooses the pod's.
  cloudRole: false

backup:
  # Between two backups; 0: only by `geminga backup`.
  intervalSeconds: 0
  # Backups are deleted at this age, except for the newest; 0: never.
  retentionHours: 168

service:
  type: ClusterIP
  annotations: {}

bookie:
  # Decommission the last bookies before you lower this. If you raise it again, they are not ready until you cancel that.
  replicas: 3
  # How many bookies found the cluster: 1, 3 or 5. It cannot change after the installation.
  initialMembers: 3
  # Added to the id of a bookie that starts with an empty volume. Set it only to replace a lost volume.
  idSuffix: ""
  storage:
    size: 20Gi
    # Empty: the cluster's default.
    className: ""
  # An upgrade that restarts the bookies is refused while one is down, since a second would end the majority.
  # Set this for an upgrade that is to repair them.
  restartWhileDown: false
  # A rolling update stops at a bookie that takes no writes.
  readinessPath: /readyz
  # Any setting of bookied: a value, which may use $(POD_NAME), $(POD_IP) and $(NODE_NAME), or {secretKeyRef: {name, key}}.
  settings: {}
  # Further variables, such as OTEL_*, as in a container's env.
  env: []
  resources:
    requests: {cpu: 250m, memory: 512Mi}
  # preferred, required or none: whether two of these pods avoid the same topologyKey.
  antiAffinity: preferred
  topologyKey: kubernetes.io/hostname
  # Of the disruption budget.
  maxUnavailable: 1
  # The daemon gets all but 15 s of this to hand its work over.
  terminationGracePeriodSeconds: 75
  podLabels: {}
  podAnnotations: {}
  # Further fields of the pod: nodeSelector, tolerations, priorityClassName, … Each replaces the chart's own of that name.
  podSpec: {}
  volumes: []
  volumeMounts: []

broker:
  replicas: 2
  # On full disks, consumers and operators must still get in to make room.
  readinessPath: /readyz?exclude=writes
  # Any setting of brokerd: a value, which may use $(POD_NAME), $(POD_IP) and $(NODE_NAME), or {secretKeyRef: {name, key}}.
  settings: {}
  # Further variables, such as OTEL_*, as in a container's env.
  env: []
  resources:
    requests: {cpu: 250m, memory: 1Gi}
  # preferred, required or none: whether two of these pods avoid the same topologyKey.
  antiAffinity: preferred
  topologyKey: kubernetes.io/hostname
  # Of the disruption budget.
  maxUnavailable: 1
  # The daemon gets all but 15 s of this to hand its work over.
  terminationGracePeriodSeconds: 75
  podLabels: {}
  podAnnotations: {}
  # Further fields of the pod: nodeSelector, tolerations, priorityClassName, … Each replaces the chart's own of that name.
  podSpec: {}
  volumes: []
  volumeMounts: []

---
apiVersion: v1
kind: Service
metadata: {name: own-0}
spec:
  type: NodePort
  selector: {statefulset.kubernetes.io/pod-name: geminga-broker-0}
  publishNotReadyAddresses: true
  ports: [{name: pulsar, port: 26651, nodePort: 30150}, {name: kafka, port: 29092, nodePort: 30350}]
---
apiVersion: v1
kind: Service
metadata: {name: own-1}
spec:
  type: NodePort
  selector: {statefulset.kubernetes.io/pod-name: geminga-broker-1}
  publishNotReadyAddresses: true
  ports: [{name: pulsar, port: 26651, nodePort: 30151}, {name: kafka, port: 29092, nodePort: 30351}]
---
apiVersion: v1
kind: Service
metadata: {name: own-any}
spec:
  type: NodePort
  selector: {app.kubernetes.io/component: broker}
  ports: [{name: pulsar, port: 26651, nodePort: 30159}, {name: kafka, port: 29092, nodePort: 30359}]

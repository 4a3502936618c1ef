// Package kubernetes runs the Helm chart on a real Kubernetes, by docs/operating/kubernetes.md, while clients of both protocols
// publish and consume from outside the pods. It runs only by make campaign WHAT=kubernetes, which calls campaign.sh.
package kubernetes

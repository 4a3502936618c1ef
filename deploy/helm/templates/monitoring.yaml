{{- $values := include "geminga.values" . | fromJson -}}
{{- if $values.podMonitor.enabled }}
{{- range $role := list "bookie" "broker" }}
{{- $this := dict "root" $ "role" $role "labels" $values.podMonitor.labels }}
{{- $web := include "geminga.webPort" $this }}
{{- $endpoint := dict "port" $web "scheme" $web "path" "/metrics" }}
{{- if and (eq $web "https") $values.tls.secretName }}
{{- $ca := dict "secret" (dict "name" $values.tls.secretName "key" "ca.crt") }}
{{- $_ := dict "ca" $ca "serverName" (printf "%s.%s" (include "geminga.name" $) (include "geminga.domain" $)) | set $endpoint "tlsConfig" }}
{{- end }}
{{- range $field, $value := get $values.podMonitor (printf "%sEndpoint" $role) }}{{ $_ := set $endpoint $field $value }}{{ end }}
{{- /* The alerts and dashboards rely on the names of the jobs. A pod keeps its name across restarts, but not its address. */}}
{{- $job := dict "action" "replace" "targetLabel" "job" "replacement" (printf "%sd" $role) }}
{{- $instance := dict "action" "replace" "targetLabel" "instance" "sourceLabels" (list "__meta_kubernetes_pod_name") }}
{{- $_ := concat (list $job $instance) ($endpoint.relabelings | default list) | set $endpoint "relabelings" }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  {{- include "geminga.metadata" $this | nindent 2 }}
spec:
  selector:
    matchLabels:
      {{- include "geminga.selector" $this | nindent 6 }}
  podMetricsEndpoints:
    {{- /* The label namespace of a topic's metrics is Pulsar's, and must not give way to that of the pod. */}}
    {{- list (set $endpoint "honorLabels" (dig "honorLabels" true $endpoint)) | toYaml | nindent 4 }}
{{- end }}
{{- end }}
{{- if $values.prometheusRule.enabled }}
{{- $this := dict "root" . "role" "alerts" "labels" $values.prometheusRule.labels }}
{{- $groups := (.Files.Get "alerts.yaml" | fromYaml).groups }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- include "geminga.metadata" $this | nindent 2 }}
spec:
  groups:
    {{- required "the chart's alerts.yaml must be a link to deploy/observability/alerts.yaml, or a copy" $groups | toYaml | nindent 4 }}
{{- end }}

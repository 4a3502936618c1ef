{{- $policy := (include "geminga.values" . | fromJson).networkPolicy -}}
{{- if $policy.enabled -}}
{{- range $role := list "bookie" "broker" }}
{{- $this := dict "root" $ "role" $role }}
{{- $labels := include "geminga.selector" $this | fromYaml }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "geminga.metadata" $this | nindent 2 }}
spec:
  podSelector: {matchLabels: {{ toJson $labels }}}
  policyTypes: [Ingress]
  ingress:
    - from: [{podSelector: {matchLabels: {{ omit $labels "app.kubernetes.io/component" | toJson }}}}]
    {{- if or $policy.monitoring (eq $role "bookie") }}
    - from: {{ toJson $policy.monitoring }}
      ports: [{port: {{ include "geminga.webPort" $this | get (include "geminga.ports" $this | fromYaml) }}}]
    {{- end }}
    {{- if eq $role "broker" }}
    - from: {{ toJson $policy.clients }}
      ports:
        {{- range include "geminga.ports" $this | fromYaml }}
        - port: {{ . }}
        {{- end }}
        {{- range include "geminga.externalPorts" $ | fromYaml }}
        - port: {{ .target }}
        {{- end }}
    {{- end }}
{{- end }}
{{- end }}

{{- if and .Values.bookie.replicas (lt (int .Values.bookie.replicas) (int .Values.bookie.initialMembers)) }}
{{- fail "bookie.replicas is below bookie.initialMembers, and a first start waits for all of those" }}
{{- end }}
{{- include "geminga.checkShrink" . }}
{{- include "geminga.checkScaleDown" . }}
{{- include "geminga.checkVolumeSize" . }}
{{- range $role := list "bookie" "broker" }}
{{- $this := dict "root" $ "role" $role }}
{{- $values := get (include "geminga.values" $ | fromJson) $role }}
{{- $pod := include "geminga.pod" $this | fromYaml }}
{{- with $pod.Error }}{{ fail . }}{{ end }}
{{- range $field, $value := $values.podSpec }}{{ $_ := set $pod $field $value }}{{ end }}
{{- $checksum := list $pod $values.podLabels $values.podAnnotations | toJson | sha256sum }}
{{- if eq $role "bookie" }}{{ include "geminga.checkRestart" (dict "root" $ "checksum" $checksum) }}{{ end }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "geminga.metadata" $this | nindent 2 }}
  annotations: {geminga/pod-checksum: {{ quote $checksum }}}
spec:
  replicas: {{ $values.replicas }}
  minReadySeconds: {{ int $values.minReadySeconds }}
  serviceName: {{ include "geminga.name" $ }}-{{ $role }}
  # No bookie is ready without the others, so all must start together. Updates still go one pod at a time.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      {{- include "geminga.selector" $this | nindent 6 }}
  template:
    metadata:
      labels:
        {{- merge (include "geminga.selector" $this | fromYaml) $values.podLabels | toYaml | nindent 8 }}
      annotations: {{ toJson $values.podAnnotations }}
    spec:
      {{- toYaml $pod | nindent 6 }}
  {{- if eq $role "bookie" }}
  volumeClaimTemplates:
    - metadata:
        name: data
        # Kubernetes refuses changes here. Another number could let an empty volume found a second cluster.
        annotations: {geminga/initial-members: {{ quote $values.initialMembers }}}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: {{ $values.storage.size }}}}
        {{- with $values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
  {{- end }}
{{- end }}

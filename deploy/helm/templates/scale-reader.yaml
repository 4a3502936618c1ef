{{- if include "geminga.readsScale" . -}}
{{- $this := dict "root" . "role" "bookie" -}}
{{- $name := printf "%s-bookie" (include "geminga.name" .) -}}
# A bookie that is told to stop reads the number of replicas, to learn whether it must give its data away first.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "geminga.metadata" $this | nindent 2 }}
rules:
  - {apiGroups: [apps], resources: [statefulsets/scale], resourceNames: [{{ $name }}], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "geminga.metadata" $this | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects:
  - kind: ServiceAccount
    name: {{ .Values.bookie.podSpec.serviceAccountName | default "default" | quote }}
    namespace: {{ quote .Release.Namespace }}
{{- end }}

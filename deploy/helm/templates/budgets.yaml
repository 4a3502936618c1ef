{{- range $role := list "bookie" "broker" }}
{{- $this := dict "root" $ "role" $role }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "geminga.metadata" $this | nindent 2 }}
spec:
  maxUnavailable: {{ (get $.Values $role).maxUnavailable }}
  selector:
    matchLabels:
      {{- include "geminga.selector" $this | nindent 6 }}
{{- end }}

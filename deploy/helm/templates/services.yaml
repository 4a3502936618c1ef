{{- define "geminga.endpoints" -}}
selector:
  {{- include "geminga.selector" . | nindent 2 }}
ports:
  {{- range $name, $port := include "geminga.ports" . | fromYaml }}
  - {name: {{ $name }}, port: {{ $port }}, targetPort: {{ $name }}}
  {{- end }}
{{- end -}}

{{- $clients := dict "root" . "role" "broker" "name" (include "geminga.name" .) -}}
apiVersion: v1
kind: Service
metadata:
  {{- include "geminga.metadata" $clients | nindent 2 }}
  annotations: {{ toJson .Values.service.annotations }}
spec:
  type: {{ .Values.service.type }}
  {{- include "geminga.endpoints" $clients | nindent 2 }}
{{- range $role := list "bookie" "broker" }}
{{- $this := dict "root" $ "role" $role }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "geminga.metadata" $this | nindent 2 }}
spec:
  clusterIP: None
  # The daemons must find each other in order to become ready.
  publishNotReadyAddresses: true
  {{- include "geminga.endpoints" $this | nindent 2 }}
{{- end }}

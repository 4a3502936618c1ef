# Kept out of the pods' template: while one bookie has lost its volume, the others must not restart.
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "geminga.metadata" (dict "root" . "role" "bookie") | nindent 2 }}
data:
  idSuffix: {{ quote .Values.bookie.idSuffix }}
  {{- $witnesses := list }}
  {{- if eq (int .Values.bookie.initialMembers) 1 }}
  {{- range $ordinal := untilStep 1 (min .Values.bookie.replicas 3 | int) 1 }}
  {{- $witnesses = include "geminga.bookieAddress" (dict "root" $ "ordinal" $ordinal) | append $witnesses }}
  {{- end }}
  {{- end }}
  witnesses: {{ join "," $witnesses | quote }}

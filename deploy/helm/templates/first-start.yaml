# Kept out of the pods' template: while one bookie has lost its volume, the others must not restart.
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "geminga.metadata" (dict "root" . "role" "bookie") | nindent 2 }}
data:
  idSuffix: {{ quote .Values.bookie.idSuffix }}

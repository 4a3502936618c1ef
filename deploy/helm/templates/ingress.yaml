{{- $ingress := (include "geminga.values" . | fromJson).ingress -}}
{{- if $ingress.host -}}
{{- $this := dict "root" . "role" "broker" "name" (include "geminga.name" .) -}}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  {{- include "geminga.metadata" $this | nindent 2 }}
  annotations: {{ toJson $ingress.annotations }}
spec:
  {{- with $ingress.className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  {{- with $ingress.tlsSecretName }}
  tls: [{hosts: [{{ quote $ingress.host }}], secretName: {{ quote . }}}]
  {{- end }}
  rules:
    - host: {{ quote $ingress.host }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend: {service: {name: {{ quote $this.name }}, port: {name: {{ include "geminga.webPort" $this }}}}}
{{- end }}

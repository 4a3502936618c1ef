{{- define "geminga.name" -}}
{{- $name := .Values.fullnameOverride | default .Release.Name -}}
{{- if not (regexMatch "^[a-z]([a-z0-9-]{0,43}[a-z0-9])?$" $name) -}}
{{- fail (printf "%q cannot name pods and Services: set fullnameOverride to at most 45 small letters, digits and hyphens, a letter first" $name) -}}
{{- end -}}
{{- $name -}}
{{- end -}}

{{- define "geminga.domain" -}}
{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{/* These two take (dict "root" $ "role" ROLE). */}}
{{- define "geminga.selector" -}}
app.kubernetes.io/name: geminga
app.kubernetes.io/instance: {{ .root.Release.Name | quote }}
app.kubernetes.io/component: {{ .role }}
{{- end -}}

{{- define "geminga.metadata" -}}
name: {{ .name | default (printf "%s-%s" (include "geminga.name" .root) .role) | quote }}
namespace: {{ .root.Release.Namespace | quote }}
labels:
  {{- include "geminga.selector" . | nindent 2 }}
  app.kubernetes.io/managed-by: {{ .root.Release.Service }}
  {{- with .labels }}{{ toYaml . | nindent 2 }}{{ end }}
{{- end -}}

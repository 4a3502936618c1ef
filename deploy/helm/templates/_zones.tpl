{{/* All of these take (dict "root" $ "role" ROLE). */}}

{{/*
The service account of a role's pods. Brokers that take a cloud role stay with the account default until the values name or annotate
another, because the cloud may have granted the role to that account.
*/}}
{{- define "geminga.account" -}}
{{- $values := get (include "geminga.values" .root | fromJson) .role -}}
{{- $cloudRole := eq (toString (include "geminga.settings" . | fromJson).objectStoreCloudRoleEnabled) "true" -}}
{{- if $values.podSpec.serviceAccountName -}}
{{ $values.podSpec.serviceAccountName }}
{{- else if and $cloudRole (not $values.serviceAccountAnnotations) -}}
default
{{- else -}}
{{ include "geminga.name" .root }}-{{ .role }}
{{- end -}}
{{- end -}}

{{/* Where the rack of a role comes from: node, podLabel, or nothing if the values set it or want none. */}}
{{- define "geminga.rackFrom" -}}
{{- $all := include "geminga.values" .root | fromJson -}}
{{- $values := get $all .role -}}
{{- $given := hasKey $values.settings "rack" -}}
{{- range $values.env }}{{ $given = or $given (has .name (list "GEMINGA_rack" "PULSAR_PREFIX_rack")) }}{{ end -}}
{{- if not (or $given (eq $all.zones.rackFrom "none")) }}{{ $all.zones.rackFrom }}{{ end -}}
{{- end -}}

{{/* Not empty if the pods of a role read their node. The account default never gets the right to. */}}
{{- define "geminga.readsNode" -}}
{{- if and (eq (include "geminga.rackFrom" .) "node") (ne (include "geminga.account" .) "default") }}true{{ end -}}
{{- end -}}

{{/* The settings that give a role its rack, as YAML. */}}
{{- define "geminga.rackSettings" -}}
{{- $label := (include "geminga.values" .root | fromJson).zones.label -}}
{{- if include "geminga.readsNode" . }}
kubernetesNodeName: $(NODE_NAME)
kubernetesRackLabel: {{ quote $label }}
{{- else if eq (include "geminga.rackFrom" .) "podLabel" }}
rack: {fieldRef: {fieldPath: {{ printf "metadata.labels['%s']" $label | quote }}}}
{{- end }}
{{- end -}}

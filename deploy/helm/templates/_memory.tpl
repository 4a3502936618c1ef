{{/* A quantity of Kubernetes in whole MiB; 0 if it is none. */}}
{{- define "geminga.mebibytes" -}}
{{- $number := regexFind "^[0-9.]+([eE][+]?[0-9]+)?" (toString .) -}}
{{- $units := dict "" 1 "m" 1e-3 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "P" 1e15 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 "Pi" 1125899906842624 -}}
{{- $unit := get $units (trimPrefix $number (toString .)) | default 0 -}}
{{- divf (mulf $number $unit) 1048576 | int -}}
{{- end -}}

{{/* The memory limit of a role in MiB, or nothing. Takes (dict "root" $ "role" ROLE). */}}
{{- define "geminga.memoryLimit" -}}
{{- with (((get .root.Values .role).resources).limits).memory -}}
{{- $mib := include "geminga.mebibytes" . | int -}}
{{- if lt $mib 32 }}{{ fail (printf "%s.resources.limits.memory: %v is not a quantity of at least 32Mi" $.role .) }}{{ end -}}
{{- $mib -}}
{{- end -}}
{{- end -}}

{{/* The variables that follow from that limit, as YAML, unless the user has given them in any way. */}}
{{- define "geminga.memoryVariables" -}}
{{- $values := get .root.Values .role -}}
{{- $settings := include "geminga.settings" . | fromJson -}}
{{- $given := keys $settings -}}
{{- range $values.env }}{{ $given = .name | trimPrefix "GEMINGA_" | trimPrefix "PULSAR_PREFIX_" | append $given }}{{ end -}}
{{- with $limit := include "geminga.memoryLimit" . | int -}}
{{- if not (has "GOMEMLIMIT" $given) }}
GOMEMLIMIT: {{ div (mul $limit 85) 100 }}MiB
{{- end }}
{{- if eq $.role "broker" }}
{{- $percents := dict "maxDirectMemoryMB" 35 "managedLedgerCacheSizeMB" 20 }}
{{- if $settings.objectStores }}{{ $_ := set $percents "objectStoreCacheSizeMB" 10 }}{{ end }}
{{- range $name, $percent := $percents }}{{ if not (has $name $given) }}
GEMINGA_{{ $name }}: {{ div (mul $limit $percent) 100 | max 16 | quote }}
{{- end }}{{ end }}
{{- end }}
{{- end -}}
{{- end -}}

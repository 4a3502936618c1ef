{{/* The ports for clients outside Kubernetes by protocol, as YAML. `port` is that of the Services, and `target` that of the pods. */}}
{{- define "geminga.externalPorts" -}}
{{- if (.Values.external).type -}}
{{- if .Values.tls.secretName }}
pulsar: {scheme: pulsar+ssl, port: 6651, target: 16651}
web: {scheme: https, port: 8443, target: 18443}
{{- else }}
pulsar: {scheme: pulsar, port: 6650, target: 16650}
web: {scheme: http, port: 8080, target: 18080}
{{- end }}
{{- with (.Values.kafka).port }}
kafka: {port: {{ int . }}, target: {{ eq (int .) 19092 | ternary 19093 19092 }}}
{{- end }}
{{- end -}}
{{- end -}}

{{/* The host that a broker advertises to them. Takes (dict "external" VALUES "pod" NAME "ordinal" N). */}}
{{- define "geminga.externalHost" -}}
{{- if .external.hosts -}}
  {{- if ge .ordinal (len .external.hosts) }}{{ fail (printf "external.hosts has no host for %s" .pod) }}{{ end -}}
  {{- index .external.hosts .ordinal -}}
{{- else if and (eq .external.type "LoadBalancer") (not (contains "$(POD_NAME)" .external.host)) -}}
  {{- fail "each broker's load balancer needs a host of its own: set external.hosts, or use $(POD_NAME) in external.host" -}}
{{- else -}}
  {{- .external.host | default "$(NODE_IP)" | replace "$(POD_NAME)" .pod -}}
{{- end -}}
{{- end -}}

{{- define "geminga.checkExternal" -}}
{{- $values := include "geminga.values" . | fromJson -}}
{{- range list "advertisedListeners" "bindAddresses" "kafkaListeners" "kafkaAdvertisedListeners" "kafkaProtocolMap" -}}
  {{- if hasKey $values.broker.settings . }}{{ fail (printf "external.type sets %s: take it out of broker.settings" .) }}{{ end -}}
{{- end -}}
{{- if eq $values.external.type "NodePort" -}}
  {{- $taken := list (int64 $values.external.nodePorts.registry) -}}
  {{- range $name, $_ := include "geminga.externalPorts" . | fromYaml -}}
    {{- range add1 $values.broker.replicas | int | until -}}
      {{- $port := get $values.external.nodePorts $name | add . -}}
      {{- if has $port $taken }}{{ fail (printf "external.nodePorts overlap at %d: each needs a further port for each broker" $port) }}{{ end -}}
      {{- $taken = append $taken $port -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- end -}}

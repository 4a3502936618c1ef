{{- /* Takes (dict "root" $ "role" "broker" "name" NAME "annotations" JSON "offset" N). Offset 0 leads to all brokers. */ -}}
{{- define "geminga.externalService" -}}
{{- $external := (include "geminga.values" .root | fromJson).external -}}
apiVersion: v1
kind: Service
metadata:
  {{- include "geminga.metadata" . | nindent 2 }}
  annotations: {{ .annotations }}
spec:
  type: {{ $external.type }}
  {{- with $external.serviceSpec }}{{ toYaml . | nindent 2 }}{{ end }}
  selector:
    {{- include "geminga.selector" . | nindent 4 }}
  {{- if .offset }}
    statefulset.kubernetes.io/pod-name: {{ .name }}
  # A broker owns topics before Kubernetes sees that it is ready, and while it stops.
  publishNotReadyAddresses: true
  {{- end }}
  ports:
    {{- range $name, $port := include "geminga.externalPorts" .root | fromYaml }}
    - name: {{ $name }}
      port: {{ $port.port }}
      targetPort: ext-{{ $name }}
      {{- if eq $external.type "NodePort" }}
      nodePort: {{ get $external.nodePorts $name | add $.offset }}
      {{- end }}
    {{- end }}
    {{- /* Any broker serves the whole registry. */}}
    {{- with and (not .offset) (include "geminga.registryPort" .root) }}
    - name: registry
      port: {{ . }}
      targetPort: registry
      {{- if eq $external.type "NodePort" }}
      nodePort: {{ $external.nodePorts.registry }}
      {{- end }}
    {{- end }}
{{- end -}}

{{- $external := (include "geminga.values" . | fromJson).external -}}
{{- if $external.type -}}
{{- include "geminga.checkExternal" . -}}
{{- $name := include "geminga.name" . -}}
{{- $ports := include "geminga.externalPorts" . | fromYaml -}}
{{- $all := dict "root" . "role" "broker" "name" (printf "%s-external" $name) "annotations" (toJson $external.annotations) "offset" 0 -}}
{{- include "geminga.externalService" $all }}
{{- $files := dict }}
{{- range $ordinal := until (int .Values.broker.replicas) }}
{{- $pod := printf "%s-broker-%d" $name $ordinal }}
{{- $host := include "geminga.externalHost" (dict "external" $external "pod" $pod "ordinal" $ordinal) }}
{{- $annotations := toJson $external.brokerAnnotations | replace "$(POD_NAME)" $pod | replace "$(HOST)" $host }}
---
{{ include "geminga.externalService" (dict "root" $ "role" "broker" "name" $pod "annotations" $annotations "offset" (add1 $ordinal)) }}
{{- $at := dict }}
{{- range $protocol, $port := $ports }}
{{- $number := eq $external.type "NodePort" | ternary (get $external.nodePorts $protocol | add $ordinal 1) $port.port }}
{{- $_ := printf "%s:%v" $host $number | set $at $protocol }}
{{- end }}
{{- $file := printf "advertisedListeners=external:%s://%s,external:%s://%s\n" $ports.pulsar.scheme $at.pulsar $ports.web.scheme $at.web }}
{{- with $at.kafka }}{{ $file = printf "%skafkaAdvertisedListeners=EXTERNAL://%s\n" $file . }}{{ end }}
{{- $_ := set $files (printf "%s.conf" $pod) $file }}
{{- end }}
---
# A settings file for each broker, since the pods' template cannot give each a value of its own.
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "geminga.metadata" $all | nindent 2 }}
data:
  {{- toYaml $files | nindent 2 }}
{{- end }}

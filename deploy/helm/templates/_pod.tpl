{{/* The spec of a role's pods. Takes (dict "root" $ "role" ROLE). */}}
{{- define "geminga.pod" -}}
{{- $all := include "geminga.values" .root | fromJson -}}
{{- $values := get $all .role -}}
{{- $settings := include "geminga.settings" . | fromJson -}}
{{- $ports := include "geminga.ports" . | fromYaml -}}
{{- $secrets := dict "cluster" $all.clusterTls.bookieSecretName -}}
{{- if eq .role "broker" -}}
{{- $secrets = dict "cluster" $all.clusterTls.brokerSecretName "tls" $all.tls.secretName "tokens" $all.tokens.secretName -}}
{{- end -}}
{{- $external := and (eq .role "broker") $all.external.type -}}
{{- $variables := include "geminga.memoryVariables" . | fromYaml -}}
{{- range $name, $value := $settings }}{{ $_ := set $variables (print "GEMINGA_" $name) $value }}{{ end -}}
{{- range $name, $value := include "geminga.newerSettings" . | fromYaml -}}
{{- if not (hasKey $settings $name) }}{{ $_ := set $variables (print "PULSAR_PREFIX_" $name) $value }}{{ end -}}
{{- end -}}
{{- $web := include "geminga.webPort" . -}}
{{- if and (eq $web "https") (eq (toString $settings.tlsRequireTrustedClientCertOnConnect) "true") -}}
{{- fail "probes have no client certificate: with tlsRequireTrustedClientCertOnConnect, also set broker.settings.webServicePort" -}}
{{- end -}}
# A Service named geminga would give variables named GEMINGA_*, which the daemons refuse as unknown settings.
enableServiceLinks: false
serviceAccountName: {{ include "geminga.account" . | quote }}
# Kubernetes fills in this older name of the field. Unless Helm knows of it, a rollback would leave it, naming a deleted account.
serviceAccount: {{ include "geminga.account" . | quote }}
automountServiceAccountToken: {{ or (include "geminga.readsNode" .) (and (eq .role "bookie") (include "geminga.readsScale" .root)) | empty | not }}
terminationGracePeriodSeconds: {{ $values.quorumWaitSeconds | default 0 | add $values.terminationGracePeriodSeconds }}
imagePullSecrets: {{ toJson $all.image.pullSecrets }}
# The daemons dial full names, which need no search list.
dnsConfig: {options: [{name: ndots, value: "3"}]}
securityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
{{- $term := dict "topologyKey" $values.topologyKey "labelSelector" (dict "matchLabels" (include "geminga.selector" . | fromYaml)) | toJson }}
{{- if eq $values.antiAffinity "required" }}
affinity:
  podAntiAffinity:
    requiredDuringSchedulingIgnoredDuringExecution: [{{ $term }}]
{{- else if eq $values.antiAffinity "preferred" }}
affinity:
  podAntiAffinity:
    preferredDuringSchedulingIgnoredDuringExecution: [{weight: 100, podAffinityTerm: {{ $term }}}]
{{- end }}
{{- if ne $all.zones.spread "none" }}
topologySpreadConstraints:
  - topologyKey: {{ quote $all.zones.label }}
    maxSkew: 1
    whenUnsatisfiable: {{ eq $all.zones.spread "required" | ternary "DoNotSchedule" "ScheduleAnyway" }}
    labelSelector: {matchLabels: {{ include "geminga.selector" . | fromYaml | toJson }}}
{{- end }}
containers:
  - name: {{ .role }}
    image: {{ printf "%s/%sd:%s" ($all.image.repository | default "geminga") .role $all.image.tag | quote }}
    # The name geminga is not ours in any public registry.
    imagePullPolicy: {{ empty $all.image.repository | ternary "Never" $all.image.pullPolicy }}
    args:
      - run
      {{- if eq .role "bookie" }}
      - --data=/data/bookie
      - --id=$(POD_NAME)$(ID_SUFFIX)
      - --cluster-id={{ include "geminga.name" .root }}
      - --members={{ include "geminga.members" .root }}
      {{- else if $external }}
      - --conf=/external/$(POD_NAME).conf
      {{- end }}
    env:
      - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
      - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
      - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
      {{- if eq .role "bookie" }}
      - {name: ID_SUFFIX, valueFrom: {configMapKeyRef: {name: {{ include "geminga.name" .root }}-bookie, key: idSuffix}}}
      {{- else if $external }}
      - {name: NODE_IP, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}
      # Restarts the brokers when their addresses change.
      - {name: EXTERNAL_CHECKSUM, value: {{ pick $all.external "type" "host" "hosts" "nodePorts" | toJson | sha256sum | quote }}}
      {{- end }}
      {{- range $values.env }}
      - {{ toJson . }}
      {{- end }}
      {{- range $name, $value := $variables }}
      - name: {{ $name }}
        {{- if kindIs "map" $value }}
        valueFrom: {{ toJson $value }}
        {{- else if kindIs "string" $value }}
        value: {{ toJson $value }}
        {{- else }}
        value: {{ toJson $value | quote }} # quote alone writes large numbers with an exponent
        {{- end }}
      {{- end }}
    ports:
      {{- range $name, $port := $ports }}
      - {name: {{ $name }}, containerPort: {{ $port }}}
      {{- end }}
      {{- if $external }}
      {{- range $name, $port := include "geminga.externalPorts" .root | fromYaml }}
      - {name: ext-{{ $name }}, containerPort: {{ $port.target }}}
      {{- end }}
      {{- end }}
    # A daemon that waits for others is alive: only readiness asks /readyz. A bookie opens its port after reading its journal.
    startupProbe:
      httpGet: {path: /healthz, port: {{ $web }}, scheme: {{ upper $web }}}
      periodSeconds: 2
      timeoutSeconds: 5
      failureThreshold: 900
      terminationGracePeriodSeconds: {{ int $values.terminationGracePeriodSeconds }}
    livenessProbe:
      httpGet: {path: /healthz, port: {{ $web }}, scheme: {{ upper $web }}}
      timeoutSeconds: 5
      failureThreshold: 6
      terminationGracePeriodSeconds: {{ int $values.terminationGracePeriodSeconds }} # a daemon that hangs waits for nobody
    readinessProbe:
      httpGet: {path: {{ quote $values.readinessPath }}, port: {{ $web }}, scheme: {{ upper $web }}}
      {{- if semverCompare "<1.34.0-0" .root.Capabilities.KubeVersion.Version }}
      # These versions ignore minReadySeconds in the rollout of a Parallel StatefulSet, but they do wait for readiness.
      initialDelaySeconds: {{ int $values.minReadySeconds }}
      {{- end }}
      periodSeconds: 5
      timeoutSeconds: 5
    resources: {{ toJson $values.resources }}
    terminationMessagePolicy: FallbackToLogsOnError
    securityContext:
      allowPrivilegeEscalation: false
      readOnlyRootFilesystem: true
      capabilities: {drop: [ALL]}
    volumeMounts:
      {{- if eq .role "bookie" }}
      - {name: data, mountPath: /data}
      {{- else if $external }}
      - {name: external, mountPath: /external, readOnly: true}
      {{- end }}
      {{- range $name, $secret := $secrets }}{{ if $secret }}
      - {name: {{ $name }}, mountPath: /secrets/{{ $name }}, readOnly: true}
      {{- end }}{{ end }}
      {{- range $values.volumeMounts }}
      - {{ toJson . }}
      {{- end }}
volumes:
  {{- if $external }}
  - {name: external, configMap: {name: {{ include "geminga.name" .root }}-external}}
  {{- end }}
  {{- range $name, $secret := $secrets }}{{ if $secret }}
  {{- if and (eq $name "cluster") $all.clusterTls.gossipSecretName }}
  - name: cluster
    projected:
      defaultMode: 0440
      sources:
        - secret: {name: {{ quote $secret }}, items: [{key: tls.crt, path: tls.crt}, {key: tls.key, path: tls.key}, {key: ca.crt, path: ca.crt}]}
        - secret: {name: {{ quote $all.clusterTls.gossipSecretName }}, items: [{key: gossip.keys, path: gossip.keys}]}
  {{- else }}
  - {name: {{ $name }}, secret: {secretName: {{ quote $secret }}, defaultMode: 0440}}
  {{- end }}
  {{- end }}{{ end }}
  {{- range $values.volumes }}
  - {{ toJson . }}
  {{- end }}
{{- end -}}

{{- $values := include "geminga.values" . | fromJson -}}
{{- $apply := $values.apply -}}
{{- if or $apply.files $apply.configMapName -}}
{{- if and $apply.files $apply.configMapName }}{{ fail "set apply.files or apply.configMapName, not both" }}{{ end -}}
{{- if and $apply.prune (not $apply.allowDataLoss) }}{{ fail "apply.prune deletes topics with their messages, so it needs apply.allowDataLoss" }}{{ end -}}
{{- $name := include "geminga.name" . -}}
{{- $this := dict "root" . "role" "apply" -}}
{{- $ports := include "geminga.ports" (dict "root" . "role" "broker") | fromYaml -}}
{{- $settings := include "geminga.settings" (dict "root" . "role" "broker") | fromJson -}}
{{- /* The Job has no client certificate. */ -}}
{{- $tls := and $values.tls.secretName $ports.https (ne (toString $settings.tlsRequireTrustedClientCertOnConnect) "true") -}}
{{- $scheme := or $tls (not $ports.http) | ternary "https" "http" -}}
{{- $token := $apply.tokenSecretName | default $values.tokens.secretName -}}
{{- with $apply.files }}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "geminga.metadata" $this | nindent 2 }}
data: {{ toJson . }}
---
{{- end }}
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "geminga.metadata" $this | nindent 2 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade
    # A Job that has failed stays until the next run, so that its log can be read.
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  activeDeadlineSeconds: {{ int $apply.timeoutSeconds }}
  backoffLimit: 20
  # Invalid files and missing rights do not get better by waiting.
  podFailurePolicy:
    rules: [{action: FailJob, onExitCodes: {operator: In, values: [2, 4]}}]
  template:
    metadata:
      labels:
        {{- include "geminga.selector" $this | nindent 8 }}
    spec:
      restartPolicy: Never
      enableServiceLinks: false
      automountServiceAccountToken: false
      imagePullSecrets: {{ toJson $values.image.pullSecrets }}
      {{- range $field, $value := pick $values.broker.podSpec "nodeSelector" "tolerations" }}
      {{ $field }}: {{ toJson $value }}
      {{- end }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: apply
          image: {{ printf "%s/brokerd:%s" ($values.image.repository | default "geminga") $values.image.tag | quote }}
          imagePullPolicy: {{ empty $values.image.repository | ternary "Never" $values.image.pullPolicy }}
          command: [/bin/geminga]
          args:
            - apply
            - --file=/files
            - --url={{ $scheme }}://{{ $name }}.{{ include "geminga.domain" . }}:{{ get $ports $scheme }}
            {{- if $tls }}
            - --ca-file=/secrets/tls/ca.crt
            {{- end }}
            {{- if $token }}
            - --token-file=/secrets/token/token
            {{- end }}
            {{- with $apply.owner }}
            - --owner={{ . }}
            {{- end }}
            {{- if $apply.prune }}
            - --prune
            {{- end }}
            {{- if $apply.allowDataLoss }}
            - --yes
            {{- end }}
          {{- with $apply.passwordsSecretName }}
          envFrom: [{secretRef: {name: {{ quote . }}}}]
          {{- end }}
          resources: {{ toJson $apply.resources }}
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: files, mountPath: /files, readOnly: true}
            {{- if $tls }}
            - {name: tls, mountPath: /secrets/tls, readOnly: true}
            {{- end }}
            {{- if $token }}
            - {name: token, mountPath: /secrets/token, readOnly: true}
            {{- end }}
      volumes:
        - {name: files, configMap: {name: {{ $apply.configMapName | default (printf "%s-apply" $name) | quote }}}}
        {{- if $tls }}
        - {name: tls, secret: {secretName: {{ quote $values.tls.secretName }}, items: [{key: ca.crt, path: ca.crt}]}}
        {{- end }}
        {{- if $token }}
        - {name: token, secret: {secretName: {{ quote $token }}, defaultMode: 0440, items: [{key: token, path: token}]}}
        {{- end }}
{{- end }}

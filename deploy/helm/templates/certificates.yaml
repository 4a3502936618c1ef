{{- $values := include "geminga.values" . | fromJson -}}
{{- $name := include "geminga.name" . -}}
{{- $domain := include "geminga.domain" . -}}
{{- $wanted := list -}}
{{- with $values.tls.issuerRef -}}
  {{- if not $values.tls.secretName }}{{ fail "tls.issuerRef needs tls.secretName, the Secret that cert-manager is to write" }}{{ end -}}
  {{- $hosts := concat (list (printf "%s.%s" $name $domain) (printf "*.%s-broker.%s" $name $domain)) $values.tls.hosts -}}
  {{- if $values.external.type -}}
    {{- range $ordinal := until (int $values.broker.replicas) -}}
      {{- $pod := printf "%s-broker-%d" $name $ordinal -}}
      {{- $host := include "geminga.externalHost" (dict "external" $values.external "pod" $pod "ordinal" $ordinal) -}}
      {{- if not (contains "$(" $host) -}}
        {{- $hosts = trimAll "[]" $host | append $hosts -}}
      {{- else if not $values.tls.hosts -}}
        {{- fail (printf "the brokers advertise %s, which the chart cannot know: list those names or addresses in tls.hosts" $host) -}}
      {{- end -}}
    {{- end -}}
  {{- end -}}
  {{- $wanted = dict "name" "clients" "role" "broker" "secret" $values.tls.secretName "issuer" . "hosts" $hosts "usages" (list "server auth") | append $wanted -}}
{{- end -}}
{{- with $issuer := $values.clusterTls.issuerRef -}}
  {{- $secrets := list $values.clusterTls.bookieSecretName $values.clusterTls.brokerSecretName $values.clusterTls.gossipSecretName -}}
  {{- if ne (without $secrets "" $values.tls.secretName | uniq | len) 3 -}}
    {{- fail "clusterTls.issuerRef needs bookieSecretName, brokerSecretName and gossipSecretName, each with a Secret of its own" -}}
  {{- end -}}
  {{- if and $values.tls.issuerRef (eq $issuer.name $values.tls.issuerRef.name) (eq ($issuer.kind | default "Issuer") ($values.tls.issuerRef.kind | default "Issuer")) -}}
    {{- fail "clusterTls.issuerRef must differ from tls.issuerRef: whoever has a certificate of its CA can read and change all data" -}}
  {{- end -}}
  {{- range $role := list "bookie" "broker" -}}
    {{- $secret := get $values.clusterTls (print $role "SecretName") -}}
    {{- $hosts := list (printf "*.%s-%s.%s" $name $role $domain) -}}
    {{- $wanted = dict "name" $role "role" $role "secret" $secret "issuer" $issuer "hosts" $hosts "usages" (list "server auth" "client auth") "commonName" $role | append $wanted -}}
  {{- end -}}
{{- end -}}
{{- range $wanted }}
{{- $names := list }}
{{- $addresses := list }}
{{- range uniq .hosts }}
{{- if regexMatch "^[0-9.]+$|:" . }}{{ $addresses = append $addresses . }}{{ else }}{{ $names = append $names . }}{{ end }}
{{- end }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "geminga.metadata" (dict "root" $ "role" .role "name" (printf "%s-%s" $name .name)) | nindent 2 }}
spec:
  secretName: {{ quote .secret }}
  issuerRef: {{ toJson .issuer }}
  {{- with .commonName }}
  commonName: {{ . }}
  {{- end }}
  dnsNames: {{ toJson $names }}
  {{- with $addresses }}
  ipAddresses: {{ toJson . }}
  {{- end }}
  usages: {{ prepend .usages "digital signature" | toJson }}
  privateKey: {algorithm: ECDSA, size: 256, encoding: PKCS8, rotationPolicy: Always}
{{- end }}

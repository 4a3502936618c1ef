{{- /* The registry's credentials may be attached to the account default, under which pods run that name none. */ -}}
{{- $pullSecrets := lookup "v1" "ServiceAccount" .Release.Namespace "default" | dig "imagePullSecrets" list -}}
{{- $nodeReaders := list -}}
{{- range $role := list "bookie" "broker" }}
{{- $this := dict "root" $ "role" $role }}
{{- $account := include "geminga.account" $this }}
{{- if include "geminga.readsNode" $this }}{{ $nodeReaders = append $nodeReaders $account }}{{ end }}
{{- $values := get (include "geminga.values" $ | fromJson) $role }}
{{- if not $values.podSpec.serviceAccountName }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "geminga.metadata" $this | nindent 2 }}
  annotations: {{ toJson $values.serviceAccountAnnotations }}
automountServiceAccountToken: false
{{- with $pullSecrets }}
imagePullSecrets: {{ toJson . }}
{{- end }}
{{- end }}
{{- end }}
{{- if include "geminga.readsScale" . }}
{{- $this := dict "root" . "role" "bookie" }}
{{- $name := printf "%s-bookie" (include "geminga.name" .) }}
---
# A bookie that is told to stop reads the number of replicas, to learn whether it must give its data away first.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "geminga.metadata" $this | nindent 2 }}
rules:
  - {apiGroups: [apps], resources: [statefulsets/scale], resourceNames: [{{ $name }}], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "geminga.metadata" $this | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ include "geminga.account" $this | quote }}, namespace: {{ quote .Release.Namespace }}}
{{- end }}
{{- if $nodeReaders }}
{{- $name := printf "geminga:%s:%s:nodes" .Release.Namespace (include "geminga.name" .) }}
{{- $labels := dict "app.kubernetes.io/name" "geminga" "app.kubernetes.io/instance" .Release.Name }}
---
# A daemon reads the zone of its node when it starts.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: {{ quote $name }}, labels: {{ toJson $labels }}}
rules:
  - {apiGroups: [""], resources: [nodes], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: {{ quote $name }}, labels: {{ toJson $labels }}}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ quote $name }}}
subjects:
  {{- range uniq $nodeReaders }}
  - {kind: ServiceAccount, name: {{ quote . }}, namespace: {{ quote $.Release.Namespace }}}
  {{- end }}
{{- end }}

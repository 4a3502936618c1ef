{{/*
Refuses an upgrade that would restart a bookie while another is down: the rollout would wait, or with older images end the
majority. With parallel pod management, Kubernetes replaces pods from the highest ordinal down, and waits only for those that it
has replaced. So the last bookie may be down: it goes first.
Takes (dict "root" $ "checksum" CHECKSUM-OF-THE-NEW-PODS).
*/}}
{{- define "geminga.checkRestart" -}}
{{- $values := .root.Values.bookie -}}
{{- $namespace := .root.Release.Namespace -}}
{{- $name := printf "%s-bookie" (include "geminga.name" .root) -}}
{{- $running := dict -}}
{{- if not $values.restartWhileDown }}{{ $running = lookup "apps/v1" "StatefulSet" $namespace $name }}{{ end -}}
{{- if and $running (ne (dig "metadata" "annotations" "geminga/pod-checksum" "" $running) .checksum) -}}
  {{- $up := 0 -}}
  {{- $down := list -}}
  {{- $staying := min $running.spec.replicas $values.replicas | int -}}
  {{- range $ordinal := until $staying -}}
    {{- $pod := printf "%s-%d" $name $ordinal -}}
    {{- $found := lookup "v1" "Pod" $namespace $pod -}}
    {{- $ready := false -}}
    {{- range dig "status" "conditions" list $found -}}
      {{- if and (eq .type "Ready") (eq .status "True") }}{{ $ready = not $found.metadata.deletionTimestamp }}{{ end -}}
    {{- end -}}
    {{- if $ready }}{{ $up = add1 $up }}{{ else if lt (add1 $ordinal) $staying }}{{ $down = append $down $pod }}{{ end -}}
  {{- end -}}
  {{- if and $down $up -}}
    {{- fail (printf "this upgrade restarts the bookies, and another would stop while these are not ready: %s. Repair them first, or set bookie.restartWhileDown=true" (join ", " $down)) -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/* Refuses to shrink to so few bookies that the others could never give their replicas away. */}}
{{- define "geminga.checkShrink" -}}
{{- $values := .Values.bookie -}}
{{- $copies := $values.settings.ledgerGroupReplicas | default 3 | int -}}
{{- if and $values.replicas (lt (int $values.replicas) $copies) -}}
  {{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace (printf "%s-bookie" (include "geminga.name" .)) -}}
  {{- if gt (dig "spec" "replicas" 0 $running | int) (int $values.replicas) -}}
    {{- fail (printf "bookie.replicas cannot be lowered to %v: the ledger groups have up to %d replicas" $values.replicas $copies) -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/* Refuses to remove bookies whose service account loses its right in the same upgrade: they would stop without a decommission. */}}
{{- define "geminga.checkScaleDown" -}}
{{- $name := printf "%s-bookie" (include "geminga.name" .) -}}
{{- $account := include "geminga.account" (dict "root" . "role" "bookie") -}}
{{- if and .Values.bookie.replicas (include "geminga.readsScale" .) -}}
  {{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace $name | dig "spec" "replicas" 0 | int -}}
  {{- range untilStep (int .Values.bookie.replicas) $running 1 -}}
    {{- $pod := lookup "v1" "Pod" $.Release.Namespace (printf "%s-%d" $name .) -}}
    {{- if ne (dig "spec" "serviceAccountName" $account $pod) $account -}}
      {{- fail (printf "%s-%d still runs under another service account than %s, and could not give its data away: upgrade first, and lower bookie.replicas when the rollout has ended" $name . $account) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/* Kubernetes would refuse another size too, but only in the middle of the upgrade, and without saying what to do. */}}
{{- define "geminga.checkVolumeSize" -}}
{{- $name := printf "%s-bookie" (include "geminga.name" .) -}}
{{- $wanted := .Values.bookie.storage.size -}}
{{- range lookup "apps/v1" "StatefulSet" .Release.Namespace $name | dig "spec" "volumeClaimTemplates" list -}}
  {{- $size := .spec.resources.requests.storage -}}
  {{- if ne (include "geminga.mebibytes" $size) (include "geminga.mebibytes" $wanted) -}}
    {{- fail (printf "bookie.storage.size is %s, but the StatefulSet has %s, which cannot change. To grow the volumes, patch each PersistentVolumeClaim, run `kubectl delete statefulset %s --cascade=orphan`, and upgrade again: see docs/operating/kubernetes.md" $wanted $size $name) -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/* Not empty if the bookies decommission themselves when they are scaled away. */}}
{{- define "geminga.readsScale" -}}
{{- $bookie := (include "geminga.values" . | fromJson).bookie -}}
{{- if and $bookie.decommissionOnScaleDown $bookie.quorumWaitSeconds }}true{{ end -}}
{{- end -}}

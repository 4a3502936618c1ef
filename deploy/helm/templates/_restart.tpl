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

{{/* Not empty if the bookies decommission themselves when they are scaled away. */}}
{{- define "geminga.readsScale" -}}
{{- $bookie := (include "geminga.values" . | fromJson).bookie -}}
{{- if and $bookie.decommissionOnScaleDown $bookie.quorumWaitSeconds }}true{{ end -}}
{{- end -}}

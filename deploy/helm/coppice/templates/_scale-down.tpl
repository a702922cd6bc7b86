{{/*
Fails if a lower number of replicas would stop a ready pod while one that stays is down. Kubernetes removes the surplus
pods at once, and ignores the disruption budget.
*/}}
{{- define "coppice.refuseUnsafeScaleDown" -}}
{{- $name := include "coppice.name" . -}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
  {{- $down := list -}}
  {{- range $number := until (int .spec.replicas) -}}
    {{- $podName := printf "%s-%d" $name $number -}}
    {{- $isServing := include "coppice.isServing" (lookup "v1" "Pod" $.Release.Namespace $podName) -}}
    {{- if lt $number (int $.Values.replicas) -}}
      {{- if not $isServing }}{{ $down = append $down $podName }}{{ end -}}
    {{- else if and $isServing $down -}}
      {{- fail (printf "this upgrade would remove %s while %s is not ready. Lower replicas when all pods are ready" $podName (first $down)) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/* Takes a pod, and prints "true" if its servers are ready. */}}
{{- define "coppice.isServing" -}}
{{- $conditions := dict -}}
{{- range dig "status" "conditions" list . }}{{ $_ := set $conditions .type .status }}{{ end -}}
{{- if dig "metadata" "deletionTimestamp" "" . -}}
{{- else if eq (get $conditions "Ready") "True" -}}
true
{{- else if eq (get $conditions "ContainersReady") "False" -}}
{{- /* The second container may be the one that is not ready. On a failed node, the containers still seem ready. */ -}}
{{- range dig "status" "containerStatuses" list . }}{{ if and (eq .name "coppice") .ready }}true{{ end }}{{ end -}}
{{- end -}}
{{- end -}}

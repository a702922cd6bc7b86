{{/*
Fails if the upgrade would stop a running pod while another is down. Takes the context and the checksum of the new pods.

Kubernetes replaces the pods from the highest number down. With the policy "Parallel", it waits only for pods with higher
numbers, and it ignores the disruption budget.
*/}}
{{- define "coppice.refuseUnsafeUpgrade" -}}
{{- $root := first . -}}
{{- $name := include "coppice.name" $root -}}
{{- with lookup "apps/v1" "StatefulSet" $root.Release.Namespace $name -}}
  {{- $replacesPods := ne (dig "metadata" "annotations" "checksum/pods" "" .) (last $) -}}
  {{- $down := list -}}
  {{- range $number := until (int .spec.replicas) -}}
    {{- $podName := printf "%s-%d" $name $number -}}
    {{- $pod := lookup "v1" "Pod" $root.Release.Namespace $podName -}}
    {{- $stays := lt $number (int $root.Values.replicas) -}}
    {{- if not (include "coppice.isServing" $pod) -}}
      {{- if $stays }}{{ $down = append $down $podName }}{{ end -}}
    {{- else if and $down (or $replacesPods (not $stays)) -}}
      {{- fail (printf "this upgrade would stop %s while %s is not ready. Try again when all pods are ready. If the upgrade is to repair that pod, add --set updateStrategy=OnDelete, and delete the pod" $podName (first $down)) -}}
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
{{- /* The second container may be waiting for another pod. On a failed node, the containers still seem ready. */ -}}
{{- range dig "status" "containerStatuses" list . }}{{ if and (eq .name "coppice") .ready }}true{{ end }}{{ end -}}
{{- end -}}
{{- end -}}

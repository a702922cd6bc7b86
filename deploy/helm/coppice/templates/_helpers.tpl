{{/* Pod names and labels append to this name, and are limited to 63 characters. */}}
{{- define "coppice.name" -}}
{{- ternary .Release.Name (printf "%s-coppice" .Release.Name) (contains "coppice" .Release.Name) | trunc 50 | trimSuffix "-" -}}
{{- end -}}

{{- define "coppice.selector" -}}
app.kubernetes.io/name: coppice
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "coppice.labels" -}}
{{ include "coppice.selector" . }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end -}}

{{/* These defaults are not in values.yaml, where "helm upgrade --reuse-values" from an earlier chart would ignore them. */}}
{{- define "coppice.podSecurityContext" -}}
runAsNonRoot: true
runAsUser: 7101
runAsGroup: 7101
fsGroup: 7101
# Changing the group at every mount would also make the private keys readable for that group.
fsGroupChangePolicy: OnRootMismatch
seccompProfile: { type: RuntimeDefault }
{{- end -}}

{{- define "coppice.securityContext" -}}
allowPrivilegeEscalation: false
readOnlyRootFilesystem: true
capabilities: { drop: [ALL] }
{{- end -}}

{{/* Takes the name of a template with defaults, and the fields that replace them. A null removes its field. */}}
{{- define "coppice.override" -}}
{{- $fields := include (first .) . | fromYaml -}}
{{- range $name, $value := last . -}}
{{- if kindIs "invalid" $value }}{{ $_ := unset $fields $name }}{{ else }}{{ $_ := set $fields $name $value }}{{ end -}}
{{- end -}}
{{- toJson $fields -}}
{{- end -}}

{{/* The settings that both containers of a pod share. */}}
{{- define "coppice.container" -}}
image: {{ printf "%s:%s" .Values.image.repository (toString (default .Chart.Version .Values.image.tag)) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext: {{ include "coppice.override" (list "coppice.securityContext" .Values.securityContext) }}
env:
  - name: POD_NAME
    valueFrom: { fieldRef: { fieldPath: metadata.name } }
  - name: POD_IP
    valueFrom: { fieldRef: { fieldPath: status.podIP } }
  - { name: POD_HOST, value: "$(POD_NAME).{{ include "coppice.name" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}" }
  - { name: SECRET_PREFIX, value: {{ include "coppice.name" . | quote }} }
  - { name: SERVICE_ACCOUNT_DIR, value: /var/run/secrets/kubernetes.io/serviceaccount }
  - { name: COPPICE_DATA, value: /var/lib/coppice/data }
  {{- $size := int (.Values.size | default 3) }}
  {{- if lt (int .Values.replicas) $size }}
  {{- fail (printf "replicas must be at least the size of the cluster, which is %d" $size) }}
  {{- else if .Values.size }}
  - { name: CLUSTER_SIZE, value: "{{ $size }}" }
  {{- end }}
  {{- if and .Values.restore.from .Values.recover.pod }}
  {{- fail "set restore.from or recover.pod, but not both" }}
  {{- else if .Values.restore.from }}
  - { name: REQUEST, value: "restore-{{ int .Values.restore.attempt }}" }
  {{- else if .Values.recover.pod }}
  - { name: REQUEST, value: "recover-{{ int .Values.recover.attempt }}-{{ .Values.recover.pod }}" }
  {{- end }}
{{- end -}}

{{/* The server settings as variables. "helm upgrade --reuse-values" from an earlier chart lacks "tls" and "settings". */}}
{{- define "coppice.settings" -}}
{{- $tls := .Values.tls | default dict -}}
{{- $name := include "coppice.name" . -}}
{{- $qualified := printf "%s.%s" $name .Release.Namespace -}}
{{- $service := list $name $qualified (printf "%s.svc" $qualified) (printf "%s.svc.%s" $qualified .Values.clusterDomain) -}}
{{- $settings := .Values.settings | default dict | deepCopy -}}
{{- $_ := set $settings "tlsSan" (concat $service ($tls.extraNames | default list) (toStrings $settings.tlsSan) | compact) -}}
{{- $_ = set $settings "tlsMinVersion" ($settings.tlsMinVersion | default $tls.minVersion | default "1.3") -}}
{{- range $setting, $value := $settings }}{{ if not (kindIs "invalid" $value) }}
{{- /* Only toJson prints a large number without an exponent. */}}
{{- $text := ternary (toJson $value) (join "," $value) (kindIs "float64" $value) }}
- { name: COPPICE_{{ regexReplaceAll "[A-Z]" $setting "_${0}" | upper }}, value: {{ quote $text }} }
{{- end }}{{ end }}
{{- end -}}

{{- define "coppice.mounts" -}}
- { name: data, mountPath: /var/lib/coppice }
- { name: scripts, mountPath: /run/coppice, readOnly: true }
- { name: tmp, mountPath: /tmp }
{{- end -}}

{{/* The variables with which start.sh restores or recovers. It takes an empty value as false. */}}
{{- define "coppice.rebuild" -}}
{{- with .Values.restore }}{{ if .from }}
- { name: RESTORE_FROM, value: {{ .from | quote }} }
- { name: RESTORE_CLUSTER, value: {{ .cluster | quote }} }
- { name: RESTORE_IDENTITY, value: "{{ if .identitySecret }}/run/coppice-identity/backup.key{{ end }}" }
- { name: RESTORE_ALLOW_NEW_URL, value: "{{ if .allowNewUrl }}true{{ end }}" }
- { name: REPLICAS, value: "{{ $.Values.replicas }}" }
{{- end }}{{ end }}
{{- with .Values.recover }}{{ if .pod }}
{{- if not (regexMatch (printf "^%s-[0-9]+$" (include "coppice.name" $)) .pod) }}
{{- fail (printf "recover.pod must be the name of a pod, such as %s-1" (include "coppice.name" $)) }}
{{- end }}
- { name: RECOVER_POD, value: {{ .pod | quote }} }
- { name: RECOVER_ALLOW_DATA_LOSS, value: "{{ if .allowDataLoss }}true{{ end }}" }
{{- end }}{{ end }}
{{- end -}}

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

{{/* The settings that both containers of a pod share. */}}
{{- define "coppice.container" -}}
image: {{ printf "%s:%s" .Values.image.repository (toString .Values.image.tag) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
volumeMounts:
  - { name: data, mountPath: /var/lib/coppice }
  - { name: scripts, mountPath: /run/coppice, readOnly: true }
  - { name: tmp, mountPath: /tmp }
env:
  - name: POD_NAME
    valueFrom: { fieldRef: { fieldPath: metadata.name } }
  - { name: POD_HOST, value: "$(POD_NAME).{{ include "coppice.name" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}" }
  - { name: SECRET_PREFIX, value: {{ include "coppice.name" . | quote }} }
  - { name: SERVICE_ACCOUNT_DIR, value: /var/run/secrets/kubernetes.io/serviceaccount }
  - { name: COPPICE_DATA, value: /var/lib/coppice/data }
{{- end -}}

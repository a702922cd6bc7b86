{{- $pod := include "coppice.pod" . }}
{{- $strategy := .Values.updateStrategy | default "RollingUpdate" }}
{{- $checksum := print $strategy $pod | sha256sum }}
{{- if eq $strategy "RollingUpdate" }}{{ include "coppice.refuseUnsafeUpgrade" (list . $checksum) }}{{ end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "coppice.name" . }}
  labels: {{- include "coppice.labels" . | nindent 4 }}
  annotations:
    checksum/pods: {{ $checksum | quote }}
spec:
  serviceName: {{ include "coppice.name" . }}
  replicas: {{ .Values.replicas }}
  # After a full outage, no pod becomes ready until a quorum is running.
  podManagementPolicy: Parallel
  {{- if eq $strategy "OnDelete" }}
  updateStrategy: { type: OnDelete, rollingUpdate: null }
  {{- else }}
  updateStrategy: { type: RollingUpdate, rollingUpdate: { partition: 0 } }
  {{- end }}
  minReadySeconds: 10
  selector:
    matchLabels: {{- include "coppice.selector" . | nindent 6 }}
  template:
    {{- $pod | nindent 4 }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClassName }}
        storageClassName: {{ . | quote }}
        {{- end }}
        resources:
          requests: { storage: {{ .Values.persistence.size | quote }} }

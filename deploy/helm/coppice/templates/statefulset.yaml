{{- if ne .Values.updateStrategy "OnDelete" }}{{ include "coppice.refuseUnsafeScaleDown" . }}{{ end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "coppice.name" . }}
  labels: {{- include "coppice.labels" . | nindent 4 }}
  annotations:
    checksum/rollout: {{ include "coppice.rolloutChecksum" . | quote }}
spec:
  serviceName: {{ include "coppice.name" . }}
  replicas: {{ .Values.replicas }}
  # After a full outage, no pod becomes ready until a quorum is running.
  podManagementPolicy: Parallel
  # With "Parallel", Kubernetes' own rolling update can stop a serving pod while another is down. See rollout.yaml.
  # "rollingUpdate: null" would make a server-side apply keep the defaults of an earlier chart's strategy, and fail.
  updateStrategy: { type: OnDelete }
  selector:
    matchLabels: {{- include "coppice.selector" . | nindent 6 }}
  template:
    {{- include "coppice.pod" . | nindent 4 }}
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

apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "coppice.name" . }}
  labels: {{- include "coppice.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "coppice.selector" . | nindent 6 }}

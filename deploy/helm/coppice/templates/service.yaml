# Clients connect to each server directly, so the only service is the one that gives the pods their DNS names.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "coppice.name" . }}
  labels: {{- include "coppice.labels" . | nindent 4 }}
spec:
  clusterIP: None
  # The servers must find each other before any of them is ready.
  publishNotReadyAddresses: true
  selector: {{- include "coppice.selector" . | nindent 4 }}
  ports:
    - { name: config, port: 7101 }
    - { name: replica, port: 7111 }

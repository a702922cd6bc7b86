{{- if ne .Values.updateStrategy "OnDelete" }}
{{- $set := include "coppice.name" . }}
{{- $name := printf "%s-rollout" $set }}
{{- /* The Service, the disruption budget and the anti-affinity must not select this pod. */}}
{{- $other := dict "app.kubernetes.io/name" "coppice-rollout" }}
{{- $pod := include "coppice.pod" . | fromYaml }}
{{- $servers := first $pod.spec.containers }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  labels: {{- include "coppice.labels" . | nindent 4 }}
spec:
  replicas: 1
  # The pod of an earlier revision must not make this one seem ready.
  strategy: { type: Recreate }
  revisionHistoryLimit: 0
  # A pod may take as long to start as its startup probe allows.
  progressDeadlineSeconds: 86400
  selector:
    matchLabels: {{ include "coppice.selector" . | fromYaml | merge (deepCopy $other) | toJson }}
  template:
    metadata:
      labels: {{ merge (deepCopy $other) $pod.metadata.labels | toJson }}
      {{- with .Values.podAnnotations }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      serviceAccountName: {{ $name }}
      # Otherwise this pod, on a failed node, would hold up its successor. It has no state, and ignores a later revision.
      terminationGracePeriodSeconds: 0
      {{- pick $pod.spec "enableServiceLinks" "securityContext" "priorityClassName" "imagePullSecrets" "nodeSelector" "tolerations" | toYaml | nindent 6 }}
      containers:
        - name: rollout
          command: [node, /run/coppice/rollout.mjs]
          {{- pick $servers "image" "imagePullPolicy" "securityContext" | toYaml | nindent 10 }}
          env:
            - name: POD_IP
              valueFrom: { fieldRef: { fieldPath: status.podIP } }
            - { name: PROBE_PORT, value: "8080" }
            - { name: SERVICE_ACCOUNT_DIR, value: /var/run/secrets/kubernetes.io/serviceaccount }
            - { name: STATEFUL_SET, value: {{ quote $set }} }
            - { name: CHECKSUM, value: {{ include "coppice.rolloutChecksum" . | quote }} }
            - { name: SETTLE_SECONDS, value: "10" }
          volumeMounts:
            - { name: scripts, mountPath: /run/coppice, readOnly: true }
          resources:
            requests: { cpu: 10m, memory: 64Mi }
            limits: { memory: 192Mi }
          readinessProbe:
            httpGet: { path: /, port: 8080 }
            periodSeconds: 5
            timeoutSeconds: 5
      volumes:
        - name: scripts
          configMap: { name: {{ $set }}-scripts }
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  labels: {{- include "coppice.labels" . | nindent 4 }}
---
{{- $pods := list }}
{{- range until (int .Values.replicas) }}{{ $pods = append $pods (printf "%s-%d" $set .) }}{{ end }}
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  labels: {{- include "coppice.labels" . | nindent 4 }}
rules:
  - { apiGroups: [apps], resources: [statefulsets], verbs: [get], resourceNames: [{{ quote $set }}] }
  - { apiGroups: [''], resources: [pods], verbs: [get, delete], resourceNames: {{ toJson $pods }} }
  - { apiGroups: [''], resources: [pods/eviction], verbs: [create], resourceNames: {{ toJson $pods }} }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  labels: {{- include "coppice.labels" . | nindent 4 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }} }
subjects:
  - { kind: ServiceAccount, name: {{ $name }}, namespace: {{ .Release.Namespace | quote }} }
{{- end }}

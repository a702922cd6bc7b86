{{/* The pod template of the StatefulSet. */}}
{{- define "coppice.pod" -}}
{{- $identity := and .Values.restore.from .Values.restore.identitySecret -}}
metadata:
  labels: {{- include "coppice.labels" . | nindent 4 }}
    {{- range $name, $value := .Values.podLabels }}
    {{- if hasKey (include "coppice.labels" $ | fromYaml) $name }}
    {{- fail (printf "podLabels cannot set %s, because the chart sets that label" $name) }}
    {{- else if not (kindIs "invalid" $value) }}
    {{ quote $name }}: {{ ternary (toJson $value) $value (kindIs "float64" $value) | quote }}
    {{- end }}
    {{- end }}
  annotations:
    kubectl.kubernetes.io/default-container: coppice
    checksum/scripts: {{ (.Files.Glob "files/*").AsConfig | sha256sum }}
    {{- with .Values.podAnnotations }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  serviceAccountName: {{ include "coppice.name" . }}
  # Service links would define variables such as COPPICE_PORT.
  enableServiceLinks: false
  # The pause process becomes process 1, so a signal that arrives during start-up is not lost.
  shareProcessNamespace: true
  terminationGracePeriodSeconds: 30
  securityContext: {{ include "coppice.override" (list "coppice.podSecurityContext" .Values.podSecurityContext) }}
  {{- with .Values.priorityClassName }}
  priorityClassName: {{ quote . }}
  {{- end }}
  imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
  nodeSelector: {{ toJson .Values.nodeSelector }}
  tolerations: {{ toJson .Values.tolerations }}
  affinity:
    podAntiAffinity:
      {{- if eq .Values.antiAffinity "required" }}
      requiredDuringSchedulingIgnoredDuringExecution:
        - topologyKey: {{ .Values.topologyKey }}
          labelSelector:
            matchLabels: {{- include "coppice.selector" . | nindent 14 }}
      {{- else }}
      preferredDuringSchedulingIgnoredDuringExecution:
        - weight: 100
          podAffinityTerm:
            topologyKey: {{ .Values.topologyKey }}
            labelSelector:
              matchLabels: {{- include "coppice.selector" . | nindent 16 }}
      {{- end }}
  containers:
    - name: coppice
      command: [sh, /run/coppice/start.sh]
      {{- include "coppice.container" . | nindent 6 }}
        {{- include "coppice.settings" . | indent 8 }}
        {{- include "coppice.rebuild" . | indent 8 }}
        {{- with .Values.env }}{{ toYaml . | nindent 8 }}{{ end }}
      envFrom: {{ toJson .Values.envFrom }}
      volumeMounts:
        {{- include "coppice.mounts" . | nindent 8 }}
        {{- if $identity }}
        - { name: identity, mountPath: /run/coppice-identity, readOnly: true }
        {{- end }}
        {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 8 }}{{ end }}
      resources: {{ toJson .Values.resources }}
      ports:
        - { name: config, containerPort: 7101 }
        - { name: replica, containerPort: 7111 }
      # A pod may wait for the first one to create the cluster, or restore or load a large state. A restart
      # would only begin that work again, so it may take a day.
      startupProbe:
        httpGet: { path: /livez, port: replica, scheme: HTTPS }
        periodSeconds: 5
        timeoutSeconds: 5
        failureThreshold: 17280
      livenessProbe:
        httpGet: { path: /livez, port: replica, scheme: HTTPS }
        timeoutSeconds: 5
        failureThreshold: 6
      readinessProbe:
        httpGet: { path: '/readyz?all', port: replica, scheme: HTTPS }
        periodSeconds: 5
        timeoutSeconds: 5
    - name: secrets
      command: [node, /run/coppice/publish.mjs]
      {{- include "coppice.container" . | nindent 6 }}
      volumeMounts: {{- include "coppice.mounts" . | nindent 8 }}
      resources:
        requests: { cpu: 10m, memory: 64Mi }
        limits: { memory: 384Mi }
  volumes:
    - name: scripts
      configMap: { name: {{ include "coppice.name" . }}-scripts }
    - name: tmp
      emptyDir: {}
    {{- if $identity }}
    # Optional, so that the pods still start after the Secret has been deleted.
    - name: identity
      secret: { secretName: {{ $identity | quote }}, optional: true }
    {{- end }}
    {{- with .Values.extraVolumes }}{{ toYaml . | nindent 4 }}{{ end }}
{{- end -}}

{{/* Changes with everything that a rollout acts on or waits for. */}}
{{- define "coppice.rolloutChecksum" -}}
{{- print (int .Values.replicas) (eq .Values.updateStrategy "OnDelete") (include "coppice.pod" .) | sha256sum -}}
{{- end -}}

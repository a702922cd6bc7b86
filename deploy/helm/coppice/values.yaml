# The number of hosts. Three are members and config servers; any more are spares.
replicas: 3

# The image that deploy/Containerfile builds. No public registry has it, so push it to your own.
image:
  repository: coppice
  tag: latest
  pullPolicy: IfNotPresent
imagePullSecrets: []

persistence:
  size: 10Gi
  # Empty: the cluster's default class. Every write waits for an fsync, so prefer fast disks.
  storageClassName: ''

# "required" never schedules two pods in one topology domain. "preferred" allows it when there are too few domains.
antiAffinity: required
topologyKey: kubernetes.io/hostname

# Every member keeps all data in memory.
resources:
  requests: { cpu: 500m, memory: 1Gi }
  limits: { memory: 2Gi }

# More environment variables for the servers, such as COPPICE_BACKUP_TO.
env: []
envFrom: []

nodeSelector: {}
tolerations: []
podAnnotations: {}
clusterDomain: cluster.local

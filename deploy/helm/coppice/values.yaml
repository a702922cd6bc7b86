# The number of hosts. Those beyond the size of the cluster are spares.
replicas: 3
# The number of hosts that vote and hold the data: 1, 3, 5 or 7. With null, a new cluster has the size 3, and the chart
# leaves the size of an existing one as it is.
size: null

# The image that deploy/Containerfile builds. No public registry has it, so push it to your own.
image:
  repository: coppice
  # Empty: the version of the chart.
  tag: ''
  pullPolicy: IfNotPresent
imagePullSecrets: []

# With RollingUpdate, the chart's own rollout replaces one pod at a time. With OnDelete, an upgrade replaces no pod, and
# each pod gets the new values when you delete it.
updateStrategy: RollingUpdate

persistence:
  size: 10Gi
  # Empty: the cluster's default class. Every write waits for an fsync, so prefer fast disks.
  storageClassName: ''

# "required" never schedules two pods in one topology domain. "preferred" allows it when there are too few domains.
antiAffinity: required
topologyKey: kubernetes.io/hostname

# Every member keeps all keys in memory, with the values below 512 bytes. These defaults suit a small store; see
# docs/operating/sizing.md.
resources:
  requests: { cpu: 500m, memory: 1Gi }
  limits: { memory: 2Gi }

tls:
  # More names for the servers' certificates, such as a load balancer's. The names of the chart's Service are included.
  extraNames: []
  # '1.2' admits clients and proxies that lack TLS 1.3.
  minVersion: '1.3'

# The server settings of docs/reference/settings.md, under their names in coppice.json. For example:
#   allowOrigin: [https://shop.example.com]
#   backupTo: s3://my-bucket/coppice
settings: {}

# More environment variables for the servers, such as AWS_REGION.
env: []
envFrom: []
# More volumes for the servers' container, such as one for backups or for state machines.
extraVolumes: []
extraVolumeMounts: []
# For example eks.amazonaws.com/role-arn, for access to S3.
serviceAccountAnnotations: {}

# The first pod restores this backup when its volume is empty, and the others join it.
restore:
  # A file or a directory in an extra volume, s3://BUCKET/KEY, or s3://BUCKET/PREFIX/.
  from: ''
  # The history to take if the location holds several. "coppice backup ls" lists them.
  cluster: ''
  # For encrypted backups: a Secret that has the private key under the name backup.key.
  identitySecret: ''
  # Go ahead although the encrypted backup lacks the key of the CA.
  allowNewUrl: false
  # Each attempt is carried out once. Raise the number to restore again.
  attempt: 1

# This pod rebuilds the cluster from its own volume, after most volumes were lost.
recover:
  pod: ''
  # Go ahead although the pod is known to lack acknowledged writes.
  allowDataLoss: false
  # Each attempt is carried out once. Raise the number to recover again.
  attempt: 1

nodeSelector: {}
tolerations: []
podAnnotations: {}
podLabels: {}
priorityClassName: ''
clusterDomain: cluster.local

# Fields that replace those of the default security contexts in templates/_helpers.tpl, which meet the "restricted" Pod
# Security Standard. A field that is null is left out, such as runAsUser where the platform assigns user ids.
podSecurityContext: {}
# For both containers.
securityContext: {}

# Build the image from the repository's Dockerfile and push it to your registry.
image:
  repository: orrery
  tag: ""

# For example [{ name: registry }].
imagePullSecrets: []
tolerations: []
nodeSelector: {}
podAnnotations: {}
podLabels: {}
# An existing service account, such as one with a role for the object storage.
serviceAccountName: ""

# Pods spread over the values of these node labels. The scheduler spreads only over nodes that have all of
# them, so remove the zone in a cluster without zones.
topologyKeys: [topology.kubernetes.io/zone, kubernetes.io/hostname]

# In Kubernetes' own forms, for example [{ name: OTEL_EXPORTER_OTLP_ENDPOINT, value: "http://collector:4318" }].
extraEnv: []
extraEnvFrom: []
extraVolumes: []
extraVolumeMounts: []

# Opens the management listener, which has /metrics, as the service <release>-metrics inside the cluster.
# Callers sign in; see docs/operating/kubernetes.md.
metrics:
  enabled: false
  port: 8090
  annotations: {}

nodes: 2

# An existing secret with the keys `region.json` (the credentials file) and `log` (the PostgreSQL URL).
# All its keys are mounted in /etc/orrery, so it can also hold certificates for etcd and PostgreSQL.
secretName: orrery

# Nodes of every region must be able to reach <pod>.<release>-peers.<namespace>.svc.<clusterDomain>:8071.
clusterDomain: cluster.local

# Object storage for checkpoints and old log; see docs/operating/object-storage.md.
objects:
  # s3://BUCKET/PREFIX or azblob://CONTAINER/PREFIX. Without it, everything stays in PostgreSQL.
  url: ""
  # For s3:// only.
  endpoint: ""
  region: ""
  # An existing secret with the keys AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AZURE_STORAGE_CONNECTION_STRING.
  # Not needed if the service account or extraEnv gives the credentials.
  secretName: ""

# Refuse clients that do not use TLS. The probes need none.
requireTls: true

# More flags of `orrery node`.
extraArgs: []

# How long a stopping node goes on serving, while Kubernetes and the load balancer take it out of rotation.
# The node then ends its open connections within 3 s more.
drainSeconds: 10

service:
  type: ClusterIP
  annotations: {}
  # The port in the region's URL. The NoSQL API is also on 8081.
  sqlPort: 443
  # For a LoadBalancer or NodePort. With Local, IP rules see the clients' addresses.
  externalTrafficPolicy: ""
  # The service has the six ports of this many accounts besides the default one: 9081 and 9091 to 9095,
  # and 100 more for each next account.
  furtherAccounts: 4

storage:
  size: 100Gi
  className: ""

# Add --cache-size, which is 512 MiB unless given, for each further account.
resources:
  requests:
    cpu: "2"
    memory: 2Gi

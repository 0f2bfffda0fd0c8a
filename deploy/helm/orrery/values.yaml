# Build the image from the repository's Dockerfile and push it to your registry.
image:
  repository: orrery
  tag: ""

nodes: 2

# An existing secret with the keys `region.json` (the credentials file) and `log` (the PostgreSQL URL).
# All its keys are mounted in /etc/orrery, so it can also hold certificates for etcd and PostgreSQL.
secretName: orrery

# Nodes of every region must be able to reach <pod>.<release>-peers.<namespace>.svc.<clusterDomain>:8071.
clusterDomain: cluster.local

# More flags of `orrery node`.
extraArgs: []

service:
  type: ClusterIP
  annotations: {}

storage:
  size: 100Gi
  className: ""

resources:
  requests:
    cpu: "2"
    memory: 2Gi

# The number of nodes: 1, or at least 3. Change it with "helm upgrade", which also moves the records.
replicas: 3

# Lets an upgrade restart the pods of an unhealthy cluster, which may stop writes. Set it only for one repair.
allowUnhealthyUpgrade: false
# The IDs of nodes whose pods stay idle from their next start, so that you can run "salvage" on their volumes.
maintenance: []

zones:
  # Makes each node's zone its broker.rack, so that a partition's replicas are in different zones. Kubernetes tells a
  # pod its zone from version 1.35. A broker.rack in config or env takes precedence.
  enabled: true
  # For older versions, or for another label: reads this label of the pod's host, such as topology.kubernetes.io/zone.
  # The chart then creates a ClusterRole that lets the pods get Nodes.
  nodeLabel: ""

# Topics, users, ACLs and quotas, in the format of the "apply" command: a map, or text from "--set-file apply=FILE".
# A Job applies them after each installation and upgrade.
apply:
applyJob:
  # Names of Secrets with passwords. Each key is a variable for passwordEnv, and a relative path for passwordFile.
  # If two Secrets have the same key, the last one is used.
  secrets: []
  # Also deletes what the document does not list. It needs allowDeletion, and the document as text.
  prune: false
  # Confirms changes that delete something or look like a mistake. Otherwise the Job fails without a change.
  allowDeletion: false

image:
  repository: chronik-effect
  # The default is the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  # Names of Secrets.
  pullSecrets: []

# Each node's volume. A later change needs manual steps, which the rejected upgrade prints.
storage:
  size: 10Gi
  className: ""

# A node derives its memory budgets from the limit, which should be at least 512Mi.
# It has no CPU limit, because a throttled node misses heartbeats.
resources:
  requests: { cpu: 500m, memory: 1Gi }
  limits: { memory: 1Gi }

# Kafka's broker configs, such as "log.retention.hours: 72".
config: {}
# More variables for the nodes, in the format of a container's "env".
env: []
# More files for the nodes, such as the CA of an object store, in the formats of "volumes" and "volumeMounts".
extraVolumes: []
extraVolumeMounts: []

# A Secret with the keys cluster-secret, admin-key, metrics-key and, unless logins are off, admin-password.
# By default, the first installation generates the Secret RELEASE-keys.
existingSecret: ""

auth:
  # Unless this is false, all listeners require SASL, ACLs apply, and the chart creates the super user "admin".
  # A cluster that has run without logins needs an explicit value, so that an upgrade cannot lock its clients out.
  enabled:

tls:
  # A Secret with the keys tls.crt, tls.key and ca.crt. It enables TLS for clients and between nodes. The certificate
  # must allow server and client authentication, and name RELEASE.NAMESPACE.svc and *.RELEASE-nodes.NAMESPACE.svc.
  # Without external.tlsSecret, it must also name external.host.
  existingSecret: ""
  # A Secret with the key ca.crt, if your issuer leaves that key out of existingSecret.
  caSecret: ""

# A listener for clients outside Kubernetes, with one Service per node.
external:
  enabled: false
  # NodePort or LoadBalancer.
  type: NodePort
  # The host that clients connect to. {node} stands for the node's ID, here and in the annotations.
  host: ""
  # The port of node 0. Node 1 has the next port, and so on.
  firstPort: 30092
  annotations: {}
  # A Secret with the keys tls.crt and tls.key, for TLS on this listener. The certificate needs to name only the host,
  # so it can come from a public issuer.
  tlsSecret: ""
  # Allows this listener with auth.enabled=false.
  allowAnonymous: false

schemaRegistry:
  enabled: false

# A continuous backup. See docs/backup.md.
archive:
  # Such as s3://bucket/prefix?region=eu-west-1. To end an existing archive, set it to "off".
  location: ""
  # A Secret whose keys become variables of the nodes: AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. A role needs none.
  existingSecret: ""
  # The nodes serve their tiers, and never write to the bucket or delete from it. For rehearsals.
  readOnly: false

# Starts a new release from an archive, with the same credentials as the archive.
restore:
  from: ""
  # Such as "2026-01-31T14:05:00Z". The default is the newest point.
  at: ""
  timeline: ""
  # Restores without the batches that are damaged or missing, and logs their offsets.
  skipDamaged: false

# The nodes' identity, to which you can give a role for the bucket. See docs/buckets.md.
serviceAccount:
  # If false, the nodes use the existing account in "name", or the namespace's default account.
  create: true
  # A created account is named RELEASE-node by default.
  name: ""
  # Such as "eks.amazonaws.com/role-arn: arn:aws:iam::123456789012:role/kafka".
  annotations: {}
  # Mounts the token for the Kubernetes API for a sidecar, as zones.nodeLabel does. EKS mounts the token for a role itself.
  automount: false

monitoring:
  # A PodMonitor for the Prometheus Operator. It uses the metrics key.
  podMonitor: false
  # A PrometheusRule. The rules cover all clusters that Prometheus scrapes, so enable them in one release only.
  alerts: false
  # A ConfigMap for Grafana's dashboard sidecar.
  dashboard: false
  # The labels by which Prometheus and Grafana select these objects.
  labels: {}

# For the pods of the nodes and of the hooks.
podAnnotations: {}
podLabels: {}
priorityClassName: ""
# On OpenShift, which assigns the IDs, set runAsUser, runAsGroup and fsGroup to null.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
nodeSelector: {}
tolerations: []

# Unless you set podAntiAffinity, the nodes prefer separate hosts and zones, but do not require them.
affinity: {}
# By default, the nodes prefer an even spread over the zones. A constraint without a labelSelector selects the nodes.
topologySpreadConstraints: []

# For the pods of the hooks and of the apply Job. podAnnotations, podLabels, priorityClassName, nodeSelector and
# tolerations replace the values above. resources, affinity, env, extraVolumes and extraVolumeMounts are never inherited.
hooks: {}

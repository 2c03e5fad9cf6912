# The values of the chart. docs/operations/kubernetes.md has the steps.

# The name of the image in your registry, with its tag or digest. This value is required.
image: ""
imagePullSecrets: []

# 3 nodes tolerate one failure, and 5 tolerate two. Each needs a machine of its own.
nodes: 5
# The chart refuses to change `nodes` unless this has the new number too. Set it only in the steps
# of "Change the number of nodes" in docs/operations/kubernetes.md.
resizeTo: 0
# Three nodes that may share one machine, and request little of it. This survives nothing.
trial: false

# The node's `memory-max` is the memory limit: at least 512Mi, in Mi or Gi. Set a CPU limit only if
# a quota demands one, because throttling delays heartbeats. The other pods then get it too.
resources:
  requests: { cpu: "1" }
  limits: { memory: 2Gi }
# Replaces the resources of the other pods, which request 50m and 128Mi. Backups and repairs are
# otherwise limited to a node's memory, the canary to 512Mi, and the check of an upgrade to 128Mi.
toolResources: {}

# Choose fast block storage of several Gi. Nodes refuse NFS and SMB.
# You can set these only once.
storage:
  size: 10Gi
  className: ""

# The scheduler prefers an even spread, and `holdfast init` of kubernetes.sh checks it.
spreadOverZones: true
# DoNotSchedule enforces the spread. It needs zone labels, and once any machine exists in a further
# zone, a pod that restarts may stay Pending for ever.
whenUnsatisfiable: ScheduleAnyway

# These reach every pod of the chart.
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}
# An existing service account. The pods do not mount its token.
serviceAccountName: ""
# Adds to a restricted context, in which runAsUser, runAsGroup and fsGroup are 1000. Choose the ids
# before `init`, because the files belong to them.
podSecurityContext: {}
# Leaves those three defaults out, for OpenShift, which assigns its own.
omitIds: false
# It adds to the rule that gives each node its own machine. The other pods get only `nodeAffinity`.
affinity: {}
# For every object and pod. Kubernetes gives the nodes' claims none of them.
labels: {}

# For another type, add the outside name to the certificates and to `config.http-name`, and admit
# its clients with a NetworkPolicy of your own.
service:
  type: ClusterIP
  annotations: {}

# Further flags of `holdfast serve`, such as `election-timeout-ms: 1s`, but for those that the chart
# sets: addresses, certificates, bootstrap and `memory-max`. The pods get them as variables.
# `settings` count only at `init`. Later, use `holdfast settings set`.
config: {}
# Further variables, in the form of a container's `env`.
env: []
# The names of further secrets, such as one with a master key. Each is mounted at
# /etc/holdfast-secrets/NAME. The backup job and the pod for repairs get these, `config` and `env`.
secrets: []

tls:
  # An existing secret with ca.crt, and with node-N.crt and node-N.key for each node.
  secretName: holdfast-tls
  # With holdfast-node-, node 1 takes tls.crt and tls.key from the secret holdfast-node-1, and so on.
  # `secretName` then needs only ca.crt.
  nodeSecretPrefix: ""

# A drain takes only one pod at a time.
disruptionBudget:
  enabled: true
# Clients are admitted only from namespaces with the label holdfast-client=true.
networkPolicy:
  enabled: true

# Needs the secret holdfast-backup, with backup.token.
backup:
  enabled: false
  schedule: "0 * * * *"
  keep: 48
  # Choose a class whose disks do not fail together with those of the nodes.
  storage:
    size: 20Gi
    className: ""
# Needs the secret holdfast-canary, with canary.token.
canary:
  enabled: false

# These two need the Prometheus Operator, which selects them by `labels`. The PodMonitor also needs
# the secret holdfast-metrics, with prometheus.token.
podMonitor:
  enabled: false
  labels: {}
alerts:
  enabled: false
  labels: {}

# The values of the chart. docs/operations/containers.md has the steps.

# The name of the image in your registry, with its tag or digest. This value is required.
image: ""
imagePullSecrets: []

# 3 nodes tolerate one failure, and 5 tolerate two. Each needs a machine of its own.
nodes: 5
# The chart refuses to change `nodes` unless this has the new number too. Set it only in the steps
# of "Change the number of nodes" in docs/operations/maintenance-kubernetes.md.
resizeTo: 0

# The node's `memory-max` is the memory limit. Set no CPU limit: throttling delays heartbeats.
resources:
  requests: { cpu: "1" }
  limits: { memory: 2Gi }

# Choose fast block storage. NFS does not work. Kubernetes lets you set these only once.
storage:
  size: 10Gi
  className: ""

# Turn this off if your machines have no zone label, or the pods stay Pending.
spreadOverZones: true
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}

# Further options of the node, such as `election-timeout-ms: 1s`. The pods get them as variables.
config: {}
# Further variables, in the form of a container's `env`.
env: []
# The names of further secrets, such as one with a master key. Each is mounted at
# /etc/holdfast-secrets/NAME. The backup job and the pod for repairs get these, `config` and `env`.
secrets: []

tls:
  # An existing secret with ca.crt, and with node-N.crt and node-N.key for each node.
  secretName: holdfast-tls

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

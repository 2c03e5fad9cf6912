# The same file on every node of compose.yaml: a node finds its id by its host name. For machines,
# `holdfast setup` writes such a file.
# docs/operations/configuration.md explains the keys.
data: /var/lib/holdfast/data
peers:
  1: holdfast-1
  2: holdfast-2
  3: holdfast-3
tls-ca: certs/ca.crt
tls-cert: certs/node-{node-id}.crt
tls-key: certs/node-{node-id}.key
tls-required: true
auth-required: true
# Keep this equal to the memory limit of the unit or the container.
memory-max: 2GiB
# The public name of a proxy in front of the nodes, if there is one.
http-name: [locks.example.com]

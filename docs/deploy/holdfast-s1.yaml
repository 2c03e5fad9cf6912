# A second shard on the machines of the first, with the same certificates. Its ports are 7411,
# 7511 and 7611. docs/operations/sharding.md has the steps.
data: /var/lib/holdfast/s1
peers:
  1: holdfast-1:7611
  2: holdfast-2:7611
  3: holdfast-3:7611
tls-ca: certs/ca.crt
tls-cert: certs/node-{node-id}.crt
tls-key: certs/node-{node-id}.key
tls-required: true
auth-required: true
# Keep this equal to the memory limit of the unit or the container.
memory-max: 2GiB
http-name: [locks.example.com]

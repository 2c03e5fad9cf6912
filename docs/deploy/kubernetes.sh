# Bash functions for the cluster of kubernetes.yaml. In the directory that has root.token, run
# `source kubernetes.sh`. docs/operations/maintenance-kubernetes.md uses them.

# Runs holdfast in the pod POD, by default holdfast-0, with the token of root.token. The token
# travels on standard input, so it is in no command line. If the last argument is -, the rest of
# standard input is passed on too.
holdfast() {
  local token=${HOLDFAST_AUTH_TOKEN-$(cat root.token)}
  { echo "$token"; [ "${*: -1}" != - ] || cat; } |
    kubectl -n holdfast exec -i "${POD:-holdfast-0}" -- sh -c \
      'read -r token; HOLDFAST_AUTH_TOKEN=$token exec holdfast "$@"' holdfast "$@"
}

# Starts the pod holdfast-tools, with the volume of the given claim at /volume.
open_volume() {
  close_volume &&
    sed "s/claimName: CLAIM/claimName: $1/" kubernetes-tools.yaml | kubectl create -f - &&
    kubectl -n holdfast wait --for=condition=Ready --timeout=10m pod/holdfast-tools
}

close_volume() {
  kubectl -n holdfast delete pod holdfast-tools --ignore-not-found
}

# Runs a shell command in /volume of that pod.
in_volume() {
  kubectl -n holdfast exec -i holdfast-tools -- sh -ec "cd /volume; $1"
}

# Waits until every pod runs the present template and is ready.
wait_for_rollout() {
  kubectl -n holdfast rollout status statefulset/holdfast --timeout=15m
}

# shellcheck shell=bash
# Bash functions for the cluster of the chart. In the directory that has
# root.token, run `source kubernetes.sh`. docs/operations/kubernetes.md uses them.
# Set KUBE_NAMESPACE if the cluster is not in the namespace holdfast.
#
# No function stops a node that the majority needs. The holdfast command of this machine decides
# that, because a pod may run an earlier version. An unknown answer stops and deletes nothing.

START_AGAIN='If the cluster was never created, see "Start again before init" in docs/operations/kubernetes.md.'

in_namespace() {
  kubectl -n "${KUBE_NAMESPACE:-holdfast}" "$@"
}

# Runs holdfast status, but takes exit code 79 (tokens ahead of the clock) for success.
cluster_status() {
  holdfast status "$@" || { local code=$?; [ "$code" = 79 ] || return "$code"; }
}

# Without a request in its input the command exits with 1. An earlier version exits with 64.
has_command() {
  command holdfast decide join < /dev/null &> /dev/null || [ $? != 1 ] || return 0
  echo 'This needs the holdfast command of this version on your own machine. Install it first.' >&2
  return 64
}

# Runs `holdfast decide` with these arguments on the cluster's present status.
decide() {
  local status
  status=$(cluster_status --json) ||
    { echo 'The cluster does not serve, or its nodes disagree. See holdfast status.' >&2; return 69; }
  holdfast decide "$@" <<< "$status"
}

feature_level() {
  has_command && decide level max
}

# Prints NAME,REVISION,STARTED,READY,DELETED for each pod, the lowest first.
list_pods() {
  local fields='{.metadata.name},{.metadata.labels.controller-revision-hash},'
  fields+='{.status.containerStatuses[0].started},{.status.conditions[?(@.type=="Ready")].status},'
  in_namespace get pods -l app.kubernetes.io/name=holdfast \
    -o "jsonpath={range .items[*]}$fields{.metadata.deletionTimestamp}{'\n'}{end}"
}

# Prints POD, or else the lowest pod that is ready, or else the lowest whose node runs. The pod of a
# dead machine looks ready for a minute, so this also asks the machine, by way of the pod's log.
choose_pod() {
  [ -z "${POD:-}" ] || { echo "$POD"; return; }
  local pods pod
  pods=$(list_pods) || return
  pods=$(sed -n 's/,.*,True,$//p' <<< "$pods"; sed -n 's/,.*,true,False,$//p' <<< "$pods")
  for pod in $pods; do
    if in_namespace logs "$pod" --tail=0 --request-timeout=5s &> /dev/null; then
      echo "$pod"
      return
    fi
  done
  echo "${pods:-holdfast-0}" | sed -n 1p
}

# Runs holdfast in a pod, with the token of root.token or of --auth-token-file. The token travels on
# standard input, so it is in no command line. If the last argument is -, the rest of standard input
# is passed on too.
holdfast() {
  case ${1:-} in certs | decide | key | profile) command holdfast "$@"; return ;; esac
  local pod token flag value file='' words=()
  while [ $# -gt 0 ] && [ "$1" != -- ]; do
    flag=${1%%=*} value=${1#*=}
    [ "$flag" != "$1" ] || value=${2:-}
    if [[ $1 =~ ^--(reason|actor|owner|metadata)$ ]] && [ $# -gt 1 ]; then
      # The value of such a flag is free text, which may itself look like a flag.
      words+=("$1" "$2")
      shift
    elif [ "$flag" = --auth-token-file ] && [[ -e $value || $value = [!/]* ]]; then
      file=$value
      [ "$flag" != "$1" ] || shift
    elif names_own_file "${words[0]:-}" "$flag" "$value"; then
      echo "This runs in a pod, which does not have $value. Use \`command holdfast\` instead." >&2
      return 64
    else
      words+=("$1")
    fi
    shift
  done
  set -- ${words[@]+"${words[@]}"} "$@"
  if [ -n "$file" ]; then
    token=$(tr -d '[:space:]' < "$file") || return
  elif [ "${1:-}" = init ]; then
    token=''
    [[ " $* " =~ \ (-h|--help)\  ]] || { check_new_pods && wait_for_first_pod; } >&2 || return
  else
    token=${HOLDFAST_AUTH_TOKEN-$(cat root.token)} || true
  fi
  pod=$(choose_pod) || return
  # shellcheck disable=SC2016 # The pod's shell expands this.
  { echo "$token"; [ "${*: -1}" != - ] || cat; } |
    in_namespace exec -i "$pod" -- sh -c \
      'read -r token; HOLDFAST_AUTH_TOKEN=$token exec holdfast "$@"' holdfast "$@"
}

# Prints the body of the given pod's /readyz. The image has no HTTP client but bash.
readiness_of() {
  in_namespace exec "$1" -- bash -c 'exec 3<> /dev/tcp/127.0.0.1/7501 &&
    printf "GET /readyz HTTP/1.0\r\n\r\n" >&3 && tail -n 1 <&3'
}

wait_for_first_pod() {
  local since=$SECONDS
  until [[ $(list_pods) = *,true,* ]]; do
    if ((SECONDS - since >= ${ROLLOUT_TIMEOUT:-600})); then
      echo "No pod has started. Look at \`kubectl describe pod\`. $START_AGAIN"
      return 1
    fi
    sleep 2
  done
}

# Prints the machine of each pod, once all pods have one.
wait_for_machines() {
  local since=$SECONDS count machines said=''
  count=$(in_namespace get statefulset holdfast -o 'jsonpath={.spec.replicas}') || return
  until machines=$(in_namespace get pods -l app.kubernetes.io/name=holdfast \
    -o 'jsonpath={.items[*].spec.nodeName}') && (($(wc -w <<< "$machines") >= count)); do
    [ -n "$said" ] || echo "waiting until each of the $count pods has a machine" >&2
    said=yes
    if ((SECONDS - since >= ${ROLLOUT_TIMEOUT:-600})); then
      echo "A pod has no machine. Look at \`kubectl describe pod\`. $START_AGAIN" >&2
      return 1
    fi
    sleep 2
  done
  echo "$machines"
}

# Fails if one zone has a majority of the pods, although the machines are in three zones or more.
# The scheduler only prefers a spread, and a volume then stays in the zone where it was made. For
# example, zones b and c are full for a moment, so three of five pods start in zone a. Losing that
# zone would stop the cluster, for as long as it has these volumes.
check_zones() {
  local machines machine labels zone most field
  machines=$(wait_for_machines) || return
  field="{.metadata.name},{.metadata.labels.topology\\.kubernetes\\.io/zone}"
  if ! labels=$(kubectl get nodes -o "jsonpath={range .items[*]}$field{'\n'}{end}"); then
    echo "The pods' zones cannot be read. Let somebody who may list the machines run check_zones," \
      'and then set ACCEPT_ZONES=yes.' >&2
    return 1
  fi
  read -r most zone < <(for machine in $machines; do
    awk -F, -v name="$machine" '$1 == name { print $2 }' <<< "$labels"
  done | sort | uniq -c | sort -rn)
  ((2 * ${most:-0} > $(wc -w <<< "$machines"))) || return 0
  if [ -z "$zone" ]; then
    echo "Warning: $most of the pods are on machines without a zone label, and may fail together." >&2
  else
    echo "Warning: the zone $zone has $most of the pods, so losing it would stop the cluster." >&2
  fi
  (($(cut -d, -f2 <<< "$labels" | sort -u | grep -c .) >= 3)) || return 0
  echo "The machines are in three zones or more. To go on anyway, set ACCEPT_ZONES=yes." \
    "Otherwise make room in the other zones. $START_AGAIN" >&2
  return 1
}

# Runs check_zones before init, unless ACCEPT_ZONES=yes, or the spread is enforced or not wanted.
check_new_pods() {
  local rule field='{.spec.template.spec.topologySpreadConstraints[*].whenUnsatisfiable}'
  rule=$(in_namespace get statefulset holdfast -o "jsonpath=$field") || return
  [[ $rule != *ScheduleAnyway* || ${ACCEPT_ZONES:-} = yes ]] || check_zones
}

# Prints the nodes' claims, and fails unless each is known to hold no cluster: it has no volume, or
# its node says that it waits for `init`. A pod that does not run proves nothing.
unused_claims() {
  local claims name volume
  claims=$(in_namespace get pvc \
    -o "jsonpath={range .items[*]}{.metadata.name},{.spec.volumeName}{'\n'}{end}") || return
  while IFS=, read -r name volume; do
    [[ $name =~ ^data-holdfast-[0-9]+$ ]] || continue
    if [ -n "$volume" ] &&
      ! { readiness_of "${name#data-}" < /dev/null | holdfast decide unused; } 2> /dev/null; then
      echo "$name may hold a cluster, because its pod does not say that it waits for init." >&2
      return 1
    fi
    echo "$name"
  done <<< "$claims"
}

# Uninstalls the release and deletes its claims, but only if none of them can hold a cluster.
# Invariant: the check and both deletions are in the same namespace and context. Otherwise a new
# start of staging could delete the volumes of production.
start_again() {
  local claims left claim
  respects_hold && has_command && claims=$(unused_claims) &&
    helm uninstall holdfast -n "${KUBE_NAMESPACE:-holdfast}" --ignore-not-found &&
    left=$(in_namespace get statefulset holdfast -o name --ignore-not-found) || return
  if [ -n "$left" ]; then
    echo 'The StatefulSet still exists. Remove its release or its manifests, and try again.' >&2
    return 1
  fi
  for claim in $claims; do in_namespace delete pvc "$claim" --timeout=5m || return; done
}

# names_own_file COMMAND FLAG VALUE: true for a relative path, which can only mean your own machine.
names_own_file() {
  [[ -n $3 && $3 != /* && $3 != - ]] || return
  [[ $2 =~ ^--(.*-file|tls-(ca|cert|key)|backup|folder|checkpoint|dead-letters|marks|sqlite)$ ]] ||
    [[ $1 =~ ^(backup|restore)$ && $2 =~ ^--(from|to)$ ]]
}

# first_to_stop [--rolling] POD...: prints the first of these pods without which a majority serves.
# A pod that was told to stop serves for five more seconds, and does not count.
first_to_stop() {
  local pods word node words=()
  pods=$(list_pods) || return
  while read -r word; do
    words+=(--stopping $((word + 1)))
  done < <(sed -n 's/^holdfast-\([0-9]*\),.*,.*,.*,..*/\1/p' <<< "$pods")
  for word; do
    [ "$word" = --rolling ] || word=$((${word#holdfast-} + 1))
    words+=("$word")
  done
  node=$(decide stop "${words[@]}") && echo "holdfast-$((node - 1))"
}

may_stop() {
  [[ ${1:-} =~ ^holdfast-[0-9]$ ]] || { echo 'Name a pod, such as holdfast-2.' >&2; return 64; }
  has_command || return
  [ "$(first_to_stop "$1")" != "$1" ] || return 0
  echo "No majority is known to serve without $1, so this step must wait." >&2
  return 1
}

# Deletes the Node of the given pod, once Kubernetes has noticed that the machine is dead.
remove_dead_machine() {
  local machine
  machine=$(in_namespace get pod "$1" -o 'jsonpath={.spec.nodeName}') || return
  [ -n "$machine" ] || { echo "$1 is on no machine."; return; }
  echo "waiting until Kubernetes sees that $machine is dead"
  if kubectl wait --for=condition=Ready=Unknown --timeout=2m "node/$machine"; then
    kubectl delete node "$machine"
  else
    echo "$machine is not known to be dead, so it was not removed." >&2
    return 1
  fi
}

# From now on, Kubernetes replaces no pod when the template changes. `roll_out` ends this.
hold_rollout() {
  in_namespace patch statefulset holdfast --type=merge \
    -p '{"spec":{"updateStrategy":{"type":"OnDelete","rollingUpdate":null}}}' > /dev/null && return
  [ ! -e statefulset.json ] || echo 'If a repair or a restore is unfinished, run attach_pods.' >&2
  return 1
}

# roll_out [COMMAND...]: runs a command that changes the pods' template, and then replaces the pods.
#
# Kubernetes would begin with the highest pod. If holdfast-1 is down, that stops holdfast-2, and
# leaves one node of three. So this replaces the pods that are not ready first, and stops a ready
# one only while the whole cluster is healthy. Low disk space may be what the change cures, so it
# then goes on with any pod that may stop. If it fails or is interrupted, the rollout stays on hold,
# and you can run it again.
roll_out() {
  respects_hold "$@" && has_command || return
  # With this flag, kubectl refuses a manifest for another namespace.
  case ${1:-} in helm | kubectl) set -- "$@" --namespace "${KUBE_NAMESPACE:-holdfast}" ;; esac
  # The chart's own check would refuse a change while a pod is down.
  [ "${1:-}" != helm ] || set -- "$@" --no-hooks
  hold_rollout || return
  if "${@:-true}" && replace_outdated_pods; then
    in_namespace patch statefulset holdfast --type=merge \
      -p '{"spec":{"updateStrategy":{"type":"RollingUpdate","rollingUpdate":{"partition":0}}}}' \
      > /dev/null && wait_for_rollout
  else
    echo 'The rollout stays on hold. Fix the cause or undo the change, and use roll_out again.' >&2
    return 1
  fi
}

# Fails for a command that would change another StatefulSet than the one on hold, or end the hold.
respects_hold() {
  local namespace=${KUBE_NAMESPACE:-holdfast} before='' word named
  if [ -n "${HELM_KUBECONTEXT:-}${HELM_KUBEAPISERVER:-}" ]; then
    echo "This works in kubectl's present context, so unset the HELM_KUBE variables." >&2
    return 64
  fi
  for word; do
    named=$namespace
    case $before in -n | --namespace) named=$word ;; esac
    case $word in
      --namespace=* | -n=*) named=${word#*=} ;;
      -n?*) named=${word#-n} ;;
      --context* | --kube-context* | --kubeconfig* | --kube-apiserver* | --cluster* | --server=*)
        echo "roll_out works in kubectl's present context, so leave out $word." >&2
        return 64
        ;;
      replace | --force | --force=* | --force-replace*)
        echo "$word would replace the StatefulSet, and Kubernetes would stop pods by itself." >&2
        return 64
        ;;
    esac
    if [ "$named" != "$namespace" ]; then
      echo "roll_out works in the namespace $namespace. For $named, set KUBE_NAMESPACE." >&2
      return 64
    fi
    before=$word
  done
}

# is_needed POD STARTED: a node that is not ready yet may already be part of the majority.
is_needed() {
  [ "$2" = true ] || return
  local status=0
  holdfast status &> /dev/null || status=$?
  # 69 means that the cluster does not serve.
  [ "$status" != 69 ] && ! may_stop "$1" 2> /dev/null
}

# Evicts a pod. Unlike a deletion, that is refused if a drain has just taken another pod. A user
# without the permission to evict pods deletes the pod instead.
evict_pod() {
  local answer path="/api/v1/namespaces/${KUBE_NAMESPACE:-holdfast}/pods/$1/eviction"
  answer=$(kubectl create --raw "$path" -f - 2>&1 \
    <<< '{"apiVersion":"policy/v1","kind":"Eviction","metadata":{"name":"'"$1"'"}}') ||
    { [[ $answer = *'cannot create resource "pods/eviction"'* ]] &&
      in_namespace delete pod "$1" --wait=false > /dev/null; } ||
    { echo "$answer"; return 1; }
}

# Gives up if no pod could be replaced for ROLLOUT_TIMEOUT seconds, by default 600.
replace_outdated_pods() {
  local set seen generation revision replicas pods name its started ready deleted
  local answer next outdated unready count reason said='' stop_after=0 since=$SECONDS
  local fields='{.status.observedGeneration},{.metadata.generation},{.status.updateRevision}'
  for (( ; SECONDS - since < ${ROLLOUT_TIMEOUT:-600}; )); do
    set=$(in_namespace get statefulset holdfast -o "jsonpath=$fields,{.spec.replicas}") || return
    IFS=, read -r seen generation revision replicas <<< "$set"
    [ "$seen" = "$generation" ] || { sleep 1; continue; }
    pods=$(list_pods) || return
    outdated=() unready='' count=0
    while IFS=, read -r name its started ready deleted; do
      if [ -z "$name" ]; then
        continue
      elif [ "$ready$deleted" = True ]; then
        count=$((count + 1))
        [ "$its" = "$revision" ] || outdated=("$name" ${outdated[@]+"${outdated[@]}"})
      else
        unready+=" $name"
        if [ "$its" != "$revision" ] && [ -z "$deleted" ] && ! is_needed "$name" "$started"; then
          in_namespace delete pod "$name" --wait=false --ignore-not-found || return
        fi
      fi
    done <<< "$pods"

    if [ "$count" != "$replicas" ] || [ -n "$unready" ]; then
      reason="waiting for${unready:- a new pod}"
      # A client may cache this pod's old address for 30 s, so wait before stopping the next pod.
      stop_after=$((SECONDS + 25))
    elif [ ${#outdated[@]} = 0 ]; then
      return 0
    elif ((SECONDS < stop_after)); then
      reason='waiting for DNS caches'
    elif ! answer=$(first_to_stop --rolling "${outdated[@]}" 2>&1); then
      reason=$answer
    elif next=${answer##*$'\n'} && reason=$(evict_pod "$next"); then
      echo "replacing $next"
      since=$SECONDS
      continue
    fi
    [ "$reason" = "$said" ] || echo "$reason"
    said=$reason
    sleep 2
  done
  echo "Gave up after ${ROLLOUT_TIMEOUT:-600} s without progress: $said" >&2
  return 1
}

# Waits until every pod runs the present template and is ready.
wait_for_rollout() {
  in_namespace rollout status statefulset/holdfast --timeout=15m
}

# From now on, a pod that starts with an empty volume waits to be admitted. Members ignore this.
allow_joining() {
  local variables
  has_command && variables=$(in_namespace get statefulset holdfast -o 'jsonpath={..env}') || return
  if [[ $variables != *holdfast-join* ]]; then
    echo 'These pods cannot join. First roll out the chart of this version.' >&2
    return 1
  fi
  in_namespace create configmap holdfast-join --from-literal=join=true --dry-run=client -o yaml |
    kubectl apply -f -
}

forbid_joining() {
  in_namespace delete configmap holdfast-join --ignore-not-found
}

# admit_pod POD REASON: makes a pod with an empty volume a voter, in place of its old disk if it
# had one. The node prints the arguments for that.
admit_pod() {
  local since=$SECONDS request words
  has_command || return
  echo "waiting until $1 asks to join"
  until request=$({ in_namespace logs "$1" | holdfast decide join; } 2> /dev/null); do
    if ((SECONDS - since >= ${ROLLOUT_TIMEOUT:-600})); then
      echo "$1 has not asked to join. Look at its log, and at \`kubectl describe pod\`." >&2
      return 1
    fi
    sleep 2
  done
  read -ra words <<< "$request"
  holdfast member "${words[@]}" --catch-up 10m --reason "$2" || return
  [ "${words[0]}" = replace ] || holdfast member promote "${words[1]}" --reason "$2" || return
  in_namespace wait --for=condition=Ready --timeout=10m "pod/$1"
}

# Saves the StatefulSet and deletes it without its pods, so that a deleted pod stays away.
detach_pods() {
  local present
  present=$(in_namespace get statefulset holdfast --ignore-not-found -o name) || return
  [ -n "$present" ] || [ ! -e statefulset.json ] || return 0
  in_namespace get statefulset holdfast -o json > statefulset.new &&
    in_namespace get statefulset holdfast --show-managed-fields \
      -o 'jsonpath={.metadata.managedFields}' > statefulset.owners &&
    mv statefulset.new statefulset.json &&
    in_namespace delete statefulset holdfast --cascade=orphan
}

# Creates the saved StatefulSet again. Helm 4 changes only fields that are recorded as its own.
attach_pods() {
  [ -e statefulset.json ] || { echo 'No StatefulSet is saved in this directory.' >&2; return 1; }
  { in_namespace get statefulset holdfast &> /dev/null || kubectl create -f statefulset.json; } &&
    in_namespace patch statefulset holdfast --type=merge \
      -p "{\"metadata\":{\"managedFields\":$(cat statefulset.owners)}}" > /dev/null &&
    rm statefulset.json statefulset.owners
}

# Starts the pod holdfast-tools, with the volume of the given claim at /volume.
open_volume() {
  local pod
  in_namespace get pvc "$1" > /dev/null &&
    pod=$(in_namespace get configmap holdfast-tools -o 'jsonpath={.data.pod}') && close_volume &&
    kubectl create -f - <<< "${pod/claimName: CLAIM/claimName: $1}" &&
    in_namespace wait --for=condition=Ready --timeout=10m pod/holdfast-tools
}

close_volume() {
  in_namespace delete pod holdfast-tools --ignore-not-found --timeout=5m
}

# Runs a shell command in /volume of that pod.
in_volume() {
  in_namespace exec -i holdfast-tools -- sh -ec "cd /volume; $1"
}

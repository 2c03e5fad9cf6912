#!/usr/bin/env bash
# kubernetes.sh COUNT COMMIT: a lab with a Kubernetes cluster of the machines m1 to mCOUNT, in three
# zones. The image of COMMIT has the tag RELEASED. The lab has no route out, and ends when its input
# does. Logs are in /mnt/run/logs.
set -euo pipefail
here=$(dirname "$0")
machines=$(seq "$1")
released=released-$2
for name in vm/overcommit_memory kernel/panic kernel/panic_on_oops; do
  [ ! -w /proc/sys/$name ] || { echo "a kubelet could change the machine's $name"; exit 1; }
done
mkdir logs api
export KUBECONFIG=/mnt/run/api/kubeconfig

start_api_server() {
  openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=lab -addext subjectAltName=IP:10.99.0.1 \
    -keyout api/key -out api/crt 2> /dev/null
  local token
  token=$(openssl rand -hex 16)
  echo "$token,admin,1,system:masters" > api/tokens.csv
  kubectl config set-cluster lab --server https://10.99.0.1:6443 --certificate-authority api/crt
  kubectl config set-credentials lab --token "$token"
  kubectl config set-context lab --cluster lab --user lab
  kubectl config use-context lab
  # Every pod of every test must pass the level "restricted".
  cat > api/admission.yaml << END
apiVersion: apiserver.config.k8s.io/v1
kind: AdmissionConfiguration
plugins:
  - name: PodSecurity
    configuration:
      apiVersion: pod-security.admission.config.k8s.io/v1
      kind: PodSecurityConfiguration
      defaults: { enforce: restricted, warn: restricted }
END
  local etcd=http://127.0.0.1:2379
  etcd --data-dir /run/etcd --listen-client-urls $etcd --advertise-client-urls $etcd &> logs/etcd &
  kube-apiserver --etcd-servers $etcd --bind-address 10.99.0.1 --advertise-address 10.99.0.1 \
    --tls-cert-file api/crt --tls-private-key-file api/key --token-auth-file api/tokens.csv \
    --authorization-mode RBAC --service-account-issuer https://kubernetes.default.svc.cluster.local \
    --service-account-key-file api/key --service-account-signing-key-file api/key \
    --service-cluster-ip-range 10.96.0.0/24 --kubelet-preferred-address-types InternalIP \
    --admission-control-config-file api/admission.yaml &> logs/api-server &
}

# The machines share the files of the images through hard links, so these are unpacked only once.
unpack_images() {
  containerd --root /mnt/run/unpacked --config /dev/null &> logs/unpack &
  local containerd=$! image=registry.example.com/holdfast
  until ctr version &> /dev/null; do sleep 0.5; done
  for archive in /mnt/images/{local,"$released"}.tar; do ctr -n k8s.io images import "$archive"; done
  ctr -n k8s.io images tag localhost/holdfast:local $image:VERSION $image:NEW-VERSION
  ctr -n k8s.io images tag "localhost/holdfast:$released" $image:RELEASED
  kill $containerd
  wait $containerd
}

start_machine() {
  mkdir "m$1"
  cp -al unpacked "m$1/containerd"
  (cd unpacked && find . -maxdepth 2 -name '*.db' -exec cp --remove-destination {} "../m$1/containerd/{}" \;)
  ip netns add "m$1"
  ip link add "m$1" up master lan type veth peer name eth0 netns "m$1"
  ip route add "10.98.$1.0/24" via "10.99.0.1$1"
  ip addr add "10.99.0.2$1/24" dev lan
  bash "$here/cgroups.sh" nsenter "--net=/run/netns/m$1" \
    unshare --mount --pid --cgroup --ipc --uts --fork --kill-child \
    bash "$here/machine.sh" "$1" "$machines" &> "logs/m$1" &
}

# Each machine has its own cache of 30 s, with the times of NodeLocal DNSCache.
start_dns() {
  cat > api/Corefile << END
.:53 {
  bind 10.99.0.1
  kubernetes cluster.local {
    kubeconfig $KUBECONFIG lab
    ttl 30
  }
  template ANY ANY svc {
    rcode NXDOMAIN
  }
}
END
  for n in $machines; do
    cat >> api/Corefile << END
.:53 {
  bind 10.99.0.2$n
  forward . 10.99.0.1
  cache {
    success 9984 30
    denial 9984 5
  }
}
END
  done
  coredns -conf api/Corefile &> logs/dns &
}

# Local volumes, each with a lost+found like a new file system.
describe_volumes() {
  cat << END
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: { name: local, annotations: { storageclass.kubernetes.io/is-default-class: "true" } }
provisioner: kubernetes.io/no-provisioner
volumeBindingMode: WaitForFirstConsumer
END
  for n in $machines; do
    for disk in "m$n"{a,b,c,d,e}; do
      mkdir -p "disks/$disk"
      mkdir -m 700 "disks/$disk/lost+found"
      cat << END
---
apiVersion: v1
kind: PersistentVolume
metadata: { name: $disk }
spec:
  storageClassName: local
  capacity: { storage: 20Gi }
  accessModes: [ReadWriteOnce]
  local: { path: /mnt/run/disks/$disk }
  nodeAffinity:
    required:
      nodeSelectorTerms:
        - matchExpressions: [{ key: kubernetes.io/hostname, operator: In, values: [m$n] }]
END
    done
  done
}

ip link add lan up type bridge
ip addr add 10.99.0.1/24 dev lan
start_api_server
unpack_images
until kubectl get --raw /readyz &> /dev/null; do sleep 1; done
for n in $machines; do start_machine "$n"; done
kube-controller-manager --kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port 0 \
  --root-ca-file api/crt --service-account-private-key-file api/key \
  --flex-volume-plugin-dir /run/flex &> logs/controllers &
kube-scheduler --kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port 0 &> logs/scheduler &
start_dns
describe_volumes | kubectl create -f -
until [ "$(kubectl get nodes | grep -c ' Ready')" = "$1" ]; do sleep 1; done
export -p > shell
echo 'the lab is ready'
cat > /dev/null

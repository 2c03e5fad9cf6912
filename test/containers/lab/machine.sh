#!/usr/bin/env bash
# machine.sh N ALL: the machine mN of kubernetes.sh, with containerd, a kubelet and kube-proxy.
set -euo pipefail
n=$1
home=/mnt/run/m$n
# /proc is still the lab's, so this is the id by which a test enters the machine or turns it off.
read -r pid _ < /proc/self/stat
echo "$pid" > "$home/pid"
mount -t proc proc /proc
hostname "m$n"
bash "$(dirname "$0")/hide-machine.sh" "$home"
mount --make-rshared /
ip addr add "10.99.0.1$n/24" dev eth0
ip link set eth0 up
ip route add 10.96.0.0/24 dev eth0
for other in $2; do
  [ "$other" = "$n" ] || ip route add "10.98.$other.0/24" via "10.99.0.1$other"
done

mkdir /run/cni.d
cat > /run/cni.d/10-lab.conflist << END
{
  "cniVersion": "0.4.0",
  "name": "lab",
  "plugins": [{
    "type": "bridge", "bridge": "pods", "isGateway": true, "hairpinMode": true,
    "ipam": { "type": "host-local", "subnet": "10.98.$n.0/24", "routes": [{ "dst": "10.96.0.0/14" }] }
  }]
}
END
# Several of these settings only keep the programs from what a user namespace does not allow.
cat > /run/containerd.toml << END
version = 2
root = "$home/containerd"
disabled_plugins = [
  "io.containerd.internal.v1.opt",
  "io.containerd.snapshotter.v1.aufs",
  "io.containerd.snapshotter.v1.zfs",
]
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "localhost/pause:local"
  disable_apparmor = true
  restrict_oom_score_adj = true
  disable_hugetlb_controller = true
  [plugins."io.containerd.grpc.v1.cri".cni]
    bin_dir = "/usr/lib/cni"
    conf_dir = "/run/cni.d"
END
cat > /run/kubelet.yaml << END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
featureGates: { KubeletInUserNamespace: true }
address: 10.99.0.1$n
authentication: { anonymous: { enabled: true }, webhook: { enabled: false } }
authorization: { mode: AlwaysAllow }
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
cgroupDriver: cgroupfs
oomScoreAdj: 0
maxOpenFiles: $(ulimit -Hn)
clusterDomain: cluster.local
clusterDNS: [10.99.0.2$n]
resolvConf: ""
volumePluginDir: /run/flex
imageGCHighThresholdPercent: 100
evictionHard: { memory.available: 100Mi }
END

containerd --config /run/containerd.toml &> "logs/m$n-containerd" &
until ctr version &> /dev/null; do sleep 0.5; done
kubelet --config /run/kubelet.yaml --kubeconfig "$KUBECONFIG" --node-ip "10.99.0.1$n" \
  --node-labels "topology.kubernetes.io/zone=z$(((n - 1) % 3 + 1))" &> "logs/m$n-kubelet" &
kube-proxy --kubeconfig "$KUBECONFIG" --proxy-mode iptables --cluster-cidr 10.98.0.0/16 \
  --oom-score-adj 0 --conntrack-max-per-core 0 --conntrack-tcp-timeout-established 0 \
  --conntrack-tcp-timeout-close-wait 0 &> "logs/m$n-proxy" &
wait

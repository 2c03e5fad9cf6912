# shellcheck shell=bash
# Source this in a lab. It configures a podman that knows no registry, with its images in $STORAGE.
export CONTAINERS_CONF=/run/containers.conf CONTAINERS_STORAGE_CONF=/run/storage.conf
export CONTAINERS_REGISTRIES_CONF=/run/registries.conf
: > "$CONTAINERS_REGISTRIES_CONF"
cat > "$CONTAINERS_STORAGE_CONF" << END
[storage]
driver = "overlay"
graphroot = "$STORAGE"
runroot = "/run/containers/storage"
END
# Without CAP_SYS_RESOURCE, the kernel refuses podman's default limits.
cat > "$CONTAINERS_CONF" << END
[containers]
default_ulimits = ["nofile=$(ulimit -Hn):$(ulimit -Hn)", "nproc=4096:4096"]
log_driver = "k8s-file"
[network]
network_backend = "netavark"
network_config_dir = "/var/lib/networks"
[engine]
cgroup_manager = "cgroupfs"
events_logger = "file"
pull_policy = "never"
runtime = "runc"
END

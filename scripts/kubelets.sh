# Runs a Kubernetes cluster with one node in each of three regions. Each node has a containerd, a kubelet and the pod
# network 10.244.N.0/24. deploy-demo sources this after demo.sh, inside its namespaces.
# shellcheck shell=bash disable=SC2154 # base_dir, group_name and version are set by the caller

regions=([1]=eu [2]=us [3]=ap)
kubelets=()
# The address of the host, the API server and the cluster DNS.
host=10.99.0.1
export KUBECONFIG=$base_dir/kubeconfig HELM_CACHE_HOME=$base_dir/helm HELM_CONFIG_HOME=$base_dir/helm HELM_DATA_HOME=$base_dir/helm
export CONTAINERD_NAMESPACE=k8s.io

# Starts a background process that runs until the demo ends. Arguments: the name of its log, the command.
start() {
    local name=$1
    shift
    "$@" >"$base_dir/$name.log" 2>&1 &
    pids+=($!)
}

network() {
    local directory
    # Hide the host's /run.
    mount -t tmpfs tmpfs /run
    # Kubelets and their plugins write to these paths regardless of configuration, and the host may run its own kubelet.
    mkdir -p /var/lib/{kubelet,cni} /var/log/containers
    for directory in /var/lib/{kubelet,cni} /var/log/containers; do mount -t tmpfs tmpfs "$directory"; done
    ip link set lo up
    ip link add node0 type bridge
    ip address add "$host/24" dev node0
    ip link set node0 up
    ip route add default dev node0
    sysctl -qw net.ipv4.ip_forward=1 net.bridge.bridge-nf-call-iptables=1
}

control_plane() {
    openssl genrsa -out "$base_dir/sa.key" 2048 2>/dev/null
    echo 'secret,admin,admin,system:masters' >"$base_dir/tokens.csv"
    start etcd etcd --data-dir "$base_dir/etcd" --unsafe-no-fsync --listen-peer-urls http://127.0.0.1:2380
    start kube-apiserver kube-apiserver --etcd-servers=http://127.0.0.1:2379 --service-account-key-file="$base_dir/sa.key" \
        --service-account-signing-key-file="$base_dir/sa.key" --service-account-issuer=https://kubernetes.default.svc \
        --advertise-address="$host" --secure-port=6443 --cert-dir="$base_dir/certs" --authorization-mode=RBAC \
        --token-auth-file="$base_dir/tokens.csv" --service-cluster-ip-range=10.96.0.0/16 \
        --kubelet-preferred-address-types=InternalIP
    wait_until 60 "the API server's certificate" test -s "$base_dir/certs/apiserver.crt"
    kubectl config set-cluster demo --server="https://$host:6443" --certificate-authority="$base_dir/certs/apiserver.crt" \
        --embed-certs >/dev/null
    kubectl config set-credentials admin --token=secret >/dev/null
    kubectl config set-context demo --cluster=demo --user=admin >/dev/null
    kubectl config use-context demo >/dev/null
    wait_until 60 "the API server to be ready" kubectl get --raw /readyz
    start kube-controller-manager kube-controller-manager --kubeconfig="$KUBECONFIG" \
        --service-account-private-key-file="$base_dir/sa.key" --root-ca-file="$base_dir/certs/apiserver.crt"
    start kube-scheduler kube-scheduler --kubeconfig="$KUBECONFIG"
}

# Builds the pause image, which Kubernetes would otherwise pull from a registry.
pause_image() {
    local digest
    mkdir -p "$base_dir/pause"
    printf '#include <unistd.h>\nint main(void) { for (;;) pause(); }\n' | cc -static -O2 -x c -o "$base_dir/pause/pause" -
    tar -cf "$base_dir/pause/layer.tar" -C "$base_dir/pause" pause
    digest=$(sha256sum <"$base_dir/pause/layer.tar" | cut -d' ' -f1)
    printf '{"architecture":"%s","os":"linux","config":{"Entrypoint":["/pause"]},%s}' "$(dpkg --print-architecture)" \
        "\"rootfs\":{\"type\":\"layers\",\"diff_ids\":[\"sha256:$digest\"]}" >"$base_dir/pause/config.json"
    echo '[{"Config":"config.json","RepoTags":["demo/pause:1"],"Layers":["layer.tar"]}]' >"$base_dir/pause/manifest.json"
    tar -cf "$base_dir/pause.tar" -C "$base_dir/pause" manifest.json config.json layer.tar
}

# Imports an image into the current containerd, and tags it. Arguments: its directory in $DEMO_IMAGES, the tags.
import_image() {
    local name=docker.io/library/bellwether tag
    ctr images import "$DEMO_IMAGES/$1/bellwether.tar" >/dev/null
    for tag in "${@:2}"; do ctr images tag "$name:$version" "$name:$tag" >/dev/null; done
}

start_containerd() {
    local n=$1 node_dir=$base_dir/machine-$1
    export CONTAINERD_ADDRESS=/run/containerd-$n/containerd.sock
    mkdir -p "$node_dir/cni"
    cat >"$node_dir/cni/demo.conflist" <<END
{ "cniVersion": "0.4.0", "name": "demo", "plugins": [{ "type": "bridge", "bridge": "pods$n", "isGateway": true,
  "hairpinMode": true, "ipam": { "type": "host-local", "ranges": [[{ "subnet": "10.244.$n.0/24" }]],
  "dataDir": "$node_dir/cni/addresses", "routes": [{ "dst": "0.0.0.0/0" }] } }] }
END
    cat >"$node_dir/containerd.toml" <<END
version = 2
root = "$node_dir/containerd"
state = "/run/containerd-$n"
[grpc]
  address = "$CONTAINERD_ADDRESS"
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "docker.io/demo/pause:1"
  restrict_oom_score_adj = true
  [plugins."io.containerd.grpc.v1.cri".cni]
    bin_dir = "/usr/lib/cni"
    conf_dir = "$node_dir/cni"
END
    start "containerd-$n" containerd --config "$node_dir/containerd.toml"
    wait_until 30 "containerd to start" ctr version
    ctr images import "$base_dir/pause.tar" >/dev/null
    import_image old old
    # A second tag for the same image simulates an upgrade.
    import_image current current next
}

start_kubelet() {
    local n=$1 node_dir=$base_dir/machine-$1 name=node-${regions[$1]}
    cat >"$node_dir/kubelet.yaml" <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: { anonymous: { enabled: true }, webhook: { enabled: false } }
authorization: { mode: AlwaysAllow }
containerRuntimeEndpoint: unix:///run/containerd-$n/containerd.sock
port: $((10350 + n))
healthzPort: 0
cgroupDriver: cgroupfs
cgroupRoot: /$group_name/$n
failCgroupV1: false
failSwapOn: false
enforceNodeAllocatable: []
localStorageCapacityIsolation: false
evictionHard: { memory.available: 50Mi }
podLogsDir: $node_dir/pods
clusterDomain: cluster.local
clusterDNS: [$host]
END
    start "kubelet-$n" kubelet --config="$node_dir/kubelet.yaml" --kubeconfig="$KUBECONFIG" --root-dir="$node_dir/kubelet" \
        --node-ip="$host" --cert-dir="$node_dir/pki" --hostname-override="$name" \
        --node-labels="topology.kubernetes.io/region=${regions[n]}"
    kubelets[n]=$!
    wait_until 60 "$name to be ready" kubectl wait --for=condition=Ready "node/$name" --timeout=1s
}

# One kube-proxy and one CoreDNS serve all nodes, because they share a routing table.
services() {
    start kube-proxy kube-proxy --kubeconfig="$KUBECONFIG" --hostname-override=node-eu --cluster-cidr=10.244.0.0/16 \
        --conntrack-max-per-core=0 --conntrack-tcp-timeout-established=0 --conntrack-tcp-timeout-close-wait=0
    cat >"$base_dir/Corefile" <<END
.:53 {
    bind $host
    errors
    kubernetes cluster.local {
        kubeconfig $KUBECONFIG
        ttl 1
    }
}
END
    start coredns coredns -conf "$base_dir/Corefile"
}

# WaitForFirstConsumer binds each claim to a volume in its pod's region.
storage_class() {
    kubectl apply -f - >/dev/null <<END
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: { name: local, annotations: { storageclass.kubernetes.io/is-default-class: "true" } }
provisioner: kubernetes.io/no-provisioner
volumeBindingMode: WaitForFirstConsumer
END
}

# Creates the volumes in advance, because there is no dynamic provisioner.
volumes() {
    local n
    for n in "$1"{a,b,c}; do
        mkdir -p "$base_dir/volumes/$n"
        cat <<END
---
apiVersion: v1
kind: PersistentVolume
metadata: { name: volume-$n }
spec:
  storageClassName: local
  capacity: { storage: 10Gi }
  accessModes: [ReadWriteOnce]
  persistentVolumeReclaimPolicy: Retain
  local: { path: $base_dir/volumes/$n }
  nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions: [
    { key: kubernetes.io/hostname, operator: In, values: [node-${regions[$1]}] }] }] } }
END
    done | kubectl apply -f - >/dev/null
}

kubernetes() {
    local n
    network
    control_plane
    pause_image
    storage_class
    for n in "${!regions[@]}"; do
        start_containerd "$n"
        start_kubelet "$n"
        volumes "$n"
    done
    services
}

# Disconnects a node and its pods, or reconnects them. Arguments: the node's number, `off` or `on`.
set_connectivity() {
    local n=$1 rule=-D signal=CONT chain
    [ "$2" = on ] || rule=-I signal=STOP
    kill "-$signal" "${kubelets[n]}"
    for chain in INPUT FORWARD; do iptables "$rule" "$chain" -i "pods$n" -j DROP; done
    for chain in OUTPUT FORWARD; do iptables "$rule" "$chain" -o "pods$n" -j DROP; done
}

# Sourced by deploy-demo after demo.sh, in namespaces of its own: a Kubernetes with one machine in each of three regions.
# Each machine has a containerd, a kubelet and a network for its pods, 10.244.N.0/24.
# shellcheck shell=bash disable=SC2154 # home and group_name are the caller's

regions=([1]=eu [2]=us [3]=ap)
kubelets=()
# The host's own address, that of the API server and of the cluster's DNS.
host=10.99.0.1
export KUBECONFIG=$home/kubeconfig HELM_CACHE_HOME=$home/helm HELM_CONFIG_HOME=$home/helm HELM_DATA_HOME=$home/helm
export CONTAINERD_NAMESPACE=k8s.io

# Starts a program that runs until the end: its name for the log, the command.
start() {
    local name=$1
    shift
    "$@" >"$home/$name.log" 2>&1 &
    pids+=($!)
}

network() {
    local folder
    # What others have in /run is none of its business.
    mount -t tmpfs tmpfs /run
    # Kubelets and their plugins write there, whatever they are told: another kubelet of this machine may, too.
    mkdir -p /var/lib/{kubelet,cni} /var/log/containers
    for folder in /var/lib/{kubelet,cni} /var/log/containers; do mount -t tmpfs tmpfs "$folder"; done
    ip link set lo up
    ip link add node0 type bridge
    ip address add "$host/24" dev node0
    ip link set node0 up
    ip route add default dev node0
    sysctl -qw net.ipv4.ip_forward=1 net.bridge.bridge-nf-call-iptables=1
}

control_plane() {
    openssl genrsa -out "$home/sa.key" 2048 2>/dev/null
    echo 'secret,admin,admin,system:masters' >"$home/tokens.csv"
    start etcd etcd --data-dir "$home/etcd" --unsafe-no-fsync --listen-peer-urls http://127.0.0.1:2380
    start kube-apiserver kube-apiserver --etcd-servers=http://127.0.0.1:2379 --service-account-key-file="$home/sa.key" \
        --service-account-signing-key-file="$home/sa.key" --service-account-issuer=https://kubernetes.default.svc \
        --advertise-address="$host" --secure-port=6443 --cert-dir="$home/certs" --authorization-mode=RBAC \
        --token-auth-file="$home/tokens.csv" --service-cluster-ip-range=10.96.0.0/16 \
        --kubelet-preferred-address-types=InternalIP
    until_it 60 "the API server makes no certificate" test -s "$home/certs/apiserver.crt"
    kubectl config set-cluster demo --server="https://$host:6443" --certificate-authority="$home/certs/apiserver.crt" \
        --embed-certs >/dev/null
    kubectl config set-credentials admin --token=secret >/dev/null
    kubectl config set-context demo --cluster=demo --user=admin >/dev/null
    kubectl config use-context demo >/dev/null
    until_it 60 "the API server is not ready" kubectl get --raw /readyz
    start kube-controller-manager kube-controller-manager --kubeconfig="$KUBECONFIG" \
        --service-account-private-key-file="$home/sa.key" --root-ca-file="$home/certs/apiserver.crt"
    start kube-scheduler kube-scheduler --kubeconfig="$KUBECONFIG"
}

# The container that holds a pod's namespaces: Kubernetes' own comes from a registry.
pause_image() {
    local digest
    mkdir -p "$home/pause"
    printf '#include <unistd.h>\nint main(void) { for (;;) pause(); }\n' | cc -static -O2 -x c -o "$home/pause/pause" -
    tar -cf "$home/pause/layer.tar" -C "$home/pause" pause
    digest=$(sha256sum <"$home/pause/layer.tar" | cut -d' ' -f1)
    printf '{"architecture":"%s","os":"linux","config":{"Entrypoint":["/pause"]},%s}' "$(dpkg --print-architecture)" \
        "\"rootfs\":{\"type\":\"layers\",\"diff_ids\":[\"sha256:$digest\"]}" >"$home/pause/config.json"
    echo '[{"Config":"config.json","RepoTags":["demo/pause:1"],"Layers":["layer.tar"]}]' >"$home/pause/manifest.json"
    tar -cf "$home/pause.tar" -C "$home/pause" manifest.json config.json layer.tar
}

containers() {
    local n=$1 own=$home/machine-$1
    export CONTAINERD_ADDRESS=/run/containerd-$n/containerd.sock
    mkdir -p "$own/cni"
    cat >"$own/cni/demo.conflist" <<END
{ "cniVersion": "0.4.0", "name": "demo", "plugins": [{ "type": "bridge", "bridge": "pods$n", "isGateway": true,
  "hairpinMode": true, "ipam": { "type": "host-local", "ranges": [[{ "subnet": "10.244.$n.0/24" }]],
  "dataDir": "$own/cni/addresses", "routes": [{ "dst": "0.0.0.0/0" }] } }] }
END
    cat >"$own/containerd.toml" <<END
version = 2
root = "$own/containerd"
state = "/run/containerd-$n"
[grpc]
  address = "$CONTAINERD_ADDRESS"
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "docker.io/demo/pause:1"
  restrict_oom_score_adj = true
  [plugins."io.containerd.grpc.v1.cri".cni]
    bin_dir = "/usr/lib/cni"
    conf_dir = "$own/cni"
END
    start "containerd-$n" containerd --config "$own/containerd.toml"
    until_it 30 "containerd does not come up" ctr version
    ctr images import "$home/pause.tar" >/dev/null
    ctr images import "$DEMO_IMAGE" >/dev/null
    # The next version, as far as Kubernetes can tell.
    ctr images tag "docker.io/library/bellwether:$(locked_version bellwether-node)" docker.io/library/bellwether:next >/dev/null
}

machine() {
    local n=$1 own=$home/machine-$1 name=node-${regions[$1]}
    cat >"$own/kubelet.yaml" <<END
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
podLogsDir: $own/pods
clusterDomain: cluster.local
clusterDNS: [$host]
END
    start "kubelet-$n" kubelet --config="$own/kubelet.yaml" --kubeconfig="$KUBECONFIG" --root-dir="$own/kubelet" \
        --node-ip="$host" --cert-dir="$own/pki" --hostname-override="$name" \
        --node-labels="topology.kubernetes.io/region=${regions[n]}"
    kubelets[n]=$!
    until_it 60 "$name is not ready" kubectl wait --for=condition=Ready "node/$name" --timeout=1s
}

# Once for all machines, which share one table of routes.
services() {
    start kube-proxy kube-proxy --kubeconfig="$KUBECONFIG" --hostname-override=node-eu --cluster-cidr=10.244.0.0/16 \
        --conntrack-max-per-core=0 --conntrack-tcp-timeout-established=0 --conntrack-tcp-timeout-close-wait=0
    cat >"$home/Corefile" <<END
.:53 {
    bind $host
    errors
    kubernetes cluster.local {
        kubeconfig $KUBECONFIG
        ttl 1
    }
}
END
    start coredns coredns -conf "$home/Corefile"
}

# A claim waits for its pod, and so gets a volume in the pod's region.
storage_class() {
    kubectl apply -f - >/dev/null <<END
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: { name: local, annotations: { storageclass.kubernetes.io/is-default-class: "true" } }
provisioner: kubernetes.io/no-provisioner
volumeBindingMode: WaitForFirstConsumer
END
}

# A machine has no provisioner: what a cloud would make on demand is here already.
volumes() {
    local n
    for n in "$1"{a,b,c}; do
        mkdir -p "$home/volumes/$n"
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
  local: { path: $home/volumes/$n }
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
        containers "$n"
        machine "$n"
        volumes "$n"
    done
    services
}

# Nothing is heard of a machine and its pods (off), until it is back (on).
connection() {
    local n=$1 rule=-D signal=CONT chain
    [ "$2" = on ] || rule=-I signal=STOP
    kill "-$signal" "${kubelets[n]}"
    for chain in INPUT FORWARD; do iptables "$rule" "$chain" -i "pods$n" -j DROP; done
    for chain in OUTPUT FORWARD; do iptables "$rule" "$chain" -o "pods$n" -j DROP; done
}

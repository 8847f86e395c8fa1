# An etcd cluster of three members.
# shellcheck shell=bash source-path=SCRIPTDIR
. "$(dirname "$0")/lib.sh"

# A disk that other tests keep busy would be a real fault.
mkdir data
mount -t tmpfs tmpfs data

# Only the first member has a small quota.
quotas=([1]=$((8 << 20)) [2]=$((1 << 30)) [3]=$((1 << 30)))
for n in 1 2 3; do
    # The group identifies the member's outgoing connections.
    setpriv --regid "$n" --clear-groups \
        etcd --name "m$n" --data-dir "data/$n" --log-level error --quota-backend-bytes "${quotas[n]}" \
        --max-request-bytes "${quotas[1]}" \
        --listen-client-urls "http://127.0.0.$n:2379" --advertise-client-urls "http://127.0.0.$n:2379" \
        --listen-peer-urls "http://127.0.0.$n:2380" --initial-advertise-peer-urls "http://127.0.0.$n:2380" \
        --initial-cluster m1=http://127.0.0.1:2380,m2=http://127.0.0.2:2380,m3=http://127.0.0.3:2380 &
done
retry request 127.0.0.1:2379/health
monitor http://127.0.0.{1,2,3}:2379/metrics
stays_healthy

traffic requests 2379 30 /v3/kv/put '{"key": "YQ==", "value": "YQ=="}' &
stays_healthy
stop $!

call() { curl --noproxy '*' --silent --fail "127.0.0.1:2379/v3/$1" --data "$2"; }
put() { echo "{\"key\": \"YQ==\", \"value\": \"$(head -c "$1" /dev/zero | base64 -w 0)\"}" | call kv/put @- >/dev/null; }
# One write nearly fills the quota. A database that fills slowly pages twice, as it should: WARNING, then CRITICAL.
used=$(call maintenance/status '{}' | sed -E 's/.*"dbSize":"([0-9]+)".*/\1/')
put $((quotas[1] - used - 100000))
while put 200000; do sleep 0.05; done
pages_once "quota"
# A compaction keeps the latest value, which is the large one if no later write succeeded.
call kv/deleterange '{"key": "YQ=="}'
# The profile's remedy.
status=$(call maintenance/status '{}')
call kv/compaction "{$(grep -o '"revision":"[0-9]*"' <<<"$status"), \"physical\": true}"
call maintenance/defragment '{}'
call maintenance/alarm '{}' | grep -o '"memberID":"[0-9]*"' | while read -r member; do
    call maintenance/alarm "{$member, \"action\": \"DEACTIVATE\", \"alarm\": \"NOSPACE\"}"
done
recovers

# Rejects the peer traffic that matches an nftables expression.
block() {
    nft add table ip faults
    nft add chain ip faults output '{ type filter hook output priority 0; }'
    nft add rule ip faults output "$@" tcp dport 2380 reject with tcp reset
}

block meta skgid 3
block ip daddr 127.0.0.3
pages_once "cut off"
nft delete table ip faults
recovers

block
pages_once "no member has a leader"
nft delete table ip faults
recovers

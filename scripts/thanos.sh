# Starts a local Thanos for scripts/cluster: three receivers that replicate every sample, and one querier.
# shellcheck shell=bash

# Prints an address. Arguments: the process (0 is the querier, 1 to 3 are the receivers), and its listener (0 is HTTP,
# 1 is gRPC, 2 is remote write, 3 is Cap'n Proto).
thanos_address() { printf '127.0.0.1:%s\n' $((7500 + 10 * $1 + $2)); }

# Prints the `history` section of a node, as one line of YAML.
thanos_history() {
    printf '{ external: { write: { url: "http://%s/api/v1/receive" }, read: { url: "http://%s" } } }\n' \
        "$(thanos_address 1 2)" "$(thanos_address 0 0)"
}

# Starts a process with `launch` of scripts/cluster. Arguments: its number, its name, its command.
launch_thanos() {
    launch "${@:2}" --http-address "$(thanos_address "$1" 0)" --grpc-address "$(thanos_address "$1" 1)" \
        --http-grace-period 1s --grpc-grace-period 1s
}

# Starts all four. Argument: the directory for their data.
start_thanos() {
    local directory=$1 thanos n endpoints=() hashring
    thanos=$(scripts/components thanos)
    for n in 1 2 3; do endpoints+=("$(thanos_address "$n" 1)"); done
    hashring=$(printf '[{"endpoints": ["%s", "%s", "%s"]}]' "${endpoints[@]}")
    for n in 1 2 3; do
        # The out-of-order window is as long as the retention, so that `history import` works.
        launch_thanos "$n" "receiver$n" "$thanos" receive --label "receive_replica=\"$n\"" \
            --remote-write.address "$(thanos_address "$n" 2)" --receive.capnproto-address "$(thanos_address "$n" 3)" \
            --receive.local-endpoint "$(thanos_address "$n" 1)" --receive.hashrings "$hashring" \
            --receive.replication-factor 3 --tsdb.path "$directory/receiver$n/data" \
            --tsdb.retention 30d --tsdb.out-of-order.time-window 30d
    done
    launch_thanos 0 querier "$thanos" query --query.replica-label receive_replica --deduplication.func chain \
        "${endpoints[@]/#/--endpoint=}"
}

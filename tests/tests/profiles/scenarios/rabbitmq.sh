#!/usr/bin/env bash
# RabbitMQ with its Prometheus plugin. The clients speak STOMP, which needs no library.
. "$(dirname "$0")/lib.sh"

# The wrappers in bin/ work only where the package was installed.
package=$(dirname "$(command -v rabbitmq-server)")/..
PATH=$package/lib/rabbitmq/sbin:$package/lib/erlang/bin:$PATH
export HOME=$PWD LANG=C.UTF-8 RABBITMQ_NODENAME=rabbit@localhost RABBITMQ_MNESIA_BASE=$PWD/disk RABBITMQ_LOGS=-
export RABBITMQ_LOG_BASE=$PWD RABBITMQ_CONFIG_FILE=$PWD/rabbitmq.conf RABBITMQ_ENABLED_PLUGINS_FILE=$PWD/plugins
export ERL_FLAGS='+S 1 +sbwt none +sbwtdcpu none +sbwtdio none'
mkdir disk
mount -t tmpfs -o size=300m tmpfs disk
echo '[rabbitmq_prometheus, rabbitmq_stomp].' >plugins
cat >rabbitmq.conf <<CONF
collect_statistics_interval = 1000
disk_free_limit.absolute = 100MB
CONF

# Prints a frame. Arguments: the command, then headers.
frame() {
    printf '%s\n' "$@" ''
    printf '\0'
}

# Redirects standard input and output to a new connection.
connect() {
    exec <>/dev/tcp/127.0.0.1/61613 >&0
    frame CONNECT login:guest passcode:guest
}

# Sends up to 300 messages per second. Arguments: the destination, then headers.
publish() {
    connect
    while sleep 0.5; do
        for _ in {1..150}; do frame SEND "destination:$1" "${@:2}"; done
    done
}

consume() {
    connect
    frame SUBSCRIBE id:1 destination:/queue/orders
    exec cat >/dev/null
}

rabbitmq-server &
retry request http://127.0.0.1:15692/metrics
retry rabbitmqctl await_startup
consume &
consumer=$!
monitor http://127.0.0.1:15692/metrics/per-object
stays_healthy

publish /queue/orders &
# A stream retains its messages, which is not a backlog.
publish /queue/audit x-queue-type:stream &
stream=$!
stays_healthy
stop "$stream"

stop "$consumer"
pages_once "has no consumer"
consume &
recovers

fallocate --length 220M disk/filler
pages_once "disk alarm"
rm disk/filler
recovers

rabbitmqctl set_vm_memory_high_watermark absolute 20MB
pages_once "memory alarm"
rabbitmqctl set_vm_memory_high_watermark 0.6
recovers

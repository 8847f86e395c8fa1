# HAProxy in front of two web servers, which are HAProxy too.
# shellcheck shell=bash source-path=SCRIPTDIR
. "$(dirname "$0")/lib.sh"

defaults='defaults
    mode http
    timeout connect 5s
    timeout client 1h
    timeout server 1m'

cat >haproxy.cfg <<END
global
    maxconn 400
$defaults
frontend metrics
    bind 127.0.0.1:8405
    http-request use-service prometheus-exporter
frontend web
    bind 127.0.0.1:8080
    maxconn 50
    default_backend shop
backend shop
    option redispatch 1
    default-server check inter 500ms
    server web1 127.0.0.1:8081
    server web2 127.0.0.1:8082
    server in-maintenance 127.0.0.1:8083 disabled
backend without-servers
    http-request redirect scheme https
END
cat >web.cfg <<END
global
    maxconn 100
$defaults
frontend web
    bind "127.0.0.1:\$PORT"
    http-request return status 500 if { path /broken }
    http-request return status 404 if { path /missing }
    http-request return status 200
END
start_web() {
    PORT=808$1 haproxy -f web.cfg &
    web[$1]=$!
    retry request "127.0.0.1:808$1"
}

start_web 1
start_web 2
haproxy -f haproxy.cfg &
monitor http://127.0.0.1:8405/metrics
stays_healthy

traffic requests 8080 3 /missing &
traffic requests 8080 100 &
stays_healthy
stop $!

stop "${web[1]}"
pages_once "web1 is down"
start_web 1
recovers

traffic requests 8080 30 /broken &
pages_once "5xx"
stop $!
recovers

traffic stalled 8080 50 &
pages_once "maxconn"
stop $!
recovers

stop "${web[@]}"
pages_once "no server is available"
start_web 1
start_web 2
recovers

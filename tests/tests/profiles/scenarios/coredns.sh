# CoreDNS, which forwards to a second CoreDNS.
# shellcheck shell=bash source-path=SCRIPTDIR
. "$(dirname "$0")/lib.sh"

cat >Corefile <<'END'
.:1053 {
    prometheus 127.0.0.1:9153
    reload 2s 1s
    forward . 127.0.0.1:1054
}
END
cat >upstream <<'END'
.:1054 {
    health 127.0.0.1:8080
    template IN A shop.example {
        answer "{{ .Name }} 60 IN A 192.0.2.1"
    }
    template IN A broken.example {
        rcode SERVFAIL
    }
    template ANY ANY {
        rcode NXDOMAIN
    }
}
END

coredns -conf upstream &
upstream=$!
retry request 127.0.0.1:8080/health
coredns -conf Corefile &
monitor http://127.0.0.1:9153/metrics
stays_healthy

traffic queries 1053 2 shop.example &
traffic queries 1053 100 shop.example &
load=($!)
# Search domains make NXDOMAIN a common response of a healthy server.
traffic queries 1053 100 missing.example &
load+=($!)
stays_healthy
stop "${load[@]}"

traffic queries 1053 20 broken.example &
pages_once "SERVFAIL"
stop $!
recovers

sed -i s/forward/froward/ Corefile
pages_once "Corefile"
sed -i s/froward/forward/ Corefile
recovers

kill -STOP "$upstream"
pages_once "no upstream"
kill -CONT "$upstream"
recovers

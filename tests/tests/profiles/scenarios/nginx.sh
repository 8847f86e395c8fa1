# nginx with its exporter.
# shellcheck shell=bash source-path=SCRIPTDIR
. "$(dirname "$0")/lib.sh"

cat >nginx.conf <<'END'
daemon off;
pid nginx.pid;
events { worker_connections 256; }
http {
    access_log off;
    client_header_timeout 1h;
    client_body_temp_path temp;
    proxy_temp_path temp;
    fastcgi_temp_path temp;
    uwsgi_temp_path temp;
    scgi_temp_path temp;
    server {
        listen 127.0.0.1:8080;
        location / { return 200; }
        location /stub_status { stub_status; }
    }
}
END
start_nginx() {
    nginx -p "$PWD" -e error.log -c nginx.conf &
    server=$!
    retry request 127.0.0.1:8080
}

start_nginx
prometheus-nginx-exporter --nginx.scrape-uri=http://127.0.0.1:8080/stub_status &
monitor http://127.0.0.1:9113/metrics
stays_healthy

traffic requests 8080 100 &
kill -HUP "$server"
stays_healthy
stop $!

traffic bursts 8080 300 &
pages_once "and dropped"
stop $!
recovers

traffic stalled 8080 150 &
pages_once "have not finished sending"
stop $!
recovers

traffic stalled 8080 300 &
pages_once "out of connections"
stop $!
recovers

stop "$server"
pages_once "nginx is stopped"
start_nginx
recovers

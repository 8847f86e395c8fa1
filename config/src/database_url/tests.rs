//! Tests of URLs as applications and hosting providers write them.

use serde_json::json;

use super::*;

fn translate(url: &str) -> Result<Value, String> {
    let url = Value::from(url);
    let url = DatabaseUrl::of(&url).expect("the scheme of a database");
    Ok(json!({url.kind: url.translate()?.keys}))
}

#[test]
fn urls_become_the_keys_of_a_check() {
    for (url, expected) in [
        (
            "postgres://mon@db/orders",
            json!({"postgres": {"address": "db:5432", "user": "mon", "database": "orders"}}),
        ),
        (" PostgreSQL://[::1]/ ", json!({"postgres": {"address": "[::1]:5432"}})),
        ("postgres://[fe80::1%25eth0]:1", json!({"postgres": {"address": "[fe80::1%eth0]:1"}})),
        (
            "postgresql+psycopg2://j%C3%B6rg%40corp@db:6432/a%20b+c",
            json!({"postgres": {"address": "db:6432", "user": "jörg@corp", "database": "a b+c"}}),
        ),
        (
            "jdbc:postgresql://db/?user=mon@corp&ApplicationName=shop&ssl=true",
            json!({"postgres": {"address": "db:5432", "user": "mon@corp", "tls": true}}),
        ),
        (
            "postgres:///?host=::1&port=5433&sslmode=prefer",
            json!({"postgres": {"address": "[::1]:5433"}}),
        ),
        (
            "postgres://db?sslmode=verify-full&sslrootcert=%2Fetc/ca.pem&sslcert=c&sslkey=k",
            json!({"postgres": {"address": "db:5432", "tls": true, "verify": true,
                "ca_file": "/etc/ca.pem", "client_cert_file": "c", "client_key_file": "k"}}),
        ),
        (
            "postgres://db?sslmode=require&channel_binding=require",
            json!({"postgres": {"address": "db:5432", "tls": true, "verify": true}}),
        ),
        (
            "mariadb://root:@db?ssl-mode=DISABLED&charset=utf8mb4",
            json!({"mysql": {"address": "db:3306", "user": "root", "tls": false}}),
        ),
        (
            "jdbc:mysql://a@b@db?sslMode=VERIFY_IDENTITY",
            json!({"mysql": {"address": "db:3306", "user": "a@b", "tls": true, "verify": true}}),
        ),
        ("valkey://cache/3", json!({"redis": {"address": "cache:6379"}})),
        (
            "rediss://cache:6380?db=1&ssl_cert_reqs=CERT_NONE",
            json!({"redis": {"address": "cache:6380", "tls": true, "verify": false}}),
        ),
    ] {
        assert_eq!(translate(url), Ok(expected), "{url}");
    }
    for other in [json!("https://db"), json!("mysqlx://db"), json!("postgres"), json!(1)] {
        assert!(DatabaseUrl::of(&other).is_none(), "{other}");
    }
}

#[test]
fn unusable_urls_are_rejected_with_the_cause() {
    for (url, cause) in [
        ("postgres://a:5432,b:5432/orders", "several servers"),
        ("postgres://?host=a,b", "several servers"),
        ("jdbc:mysql:replication://a/orders", "several servers"),
        ("redis+sentinel://a/main", "several servers"),
        ("postgres:///orders", "has no host"),
        ("postgres:///orders?host=/run/postgresql", "Unix socket"),
        ("postgres://%2Frun%2Fpostgresql/orders", "Unix socket"),
        ("mysql://db?unix_socket=/run/mysqld.sock", "Unix socket"),
        ("redis+unix:///run/redis.sock", "Unix socket"),
        ("mysql://mon@tcp(db:3306)/crm", "Go's driver"),
        ("postgres://2001:db8::1/orders", "in brackets"),
        ("postgres://[::1/orders", "neither a name"),
        ("postgres://${HOST}/orders", "neither a name"),
        ("postgres://db:0", "1 to 65535"),
        ("postgres://db:65536", "1 to 65535"),
        ("postgres://db/a b", "%20"),
        ("postgres://db/a#b", "%23"),
        ("postgres://db/%FF", "UTF-8"),
        ("postgres://mon%00@db", "UTF-8"),
        ("postgres://db?sslmode=requrie", "unknown value for `sslmode`"),
        ("postgres://db?ssl_mdoe=require", "the parameter `ssl_mdoe`"),
        ("postgres://a@db?user=b", "sets `user` twice"),
        ("rediss://cache?ssl=false", "sets `tls` twice"),
        ("redis://cache/main", "not a database number"),
    ] {
        let error = translate(url).unwrap_err();
        assert!(error.contains(cause), "{url}: {error}");
    }
}

#[test]
fn password_is_rejected_and_not_repeated_whatever_it_contains() {
    let separators = ["", ":", "/", "?", "#", "@", "&", "=", ",", " ", "%", "[", "]"];
    let pairs = separators.iter().flat_map(|a| separators.map(|b| format!("42{a}hunter{b}2")));
    for password in pairs {
        for url in [
            format!("postgres://mon:{password}@db/orders"),
            format!("redis://:{password}@cache"),
            format!("jdbc:mysql://db/crm?user=mon&Password={password}"),
            format!("mysql://db/crm;pwd={password}"),
        ] {
            let error = translate(&url).unwrap_err();
            assert!(
                error.contains("`password_file`") && !error.contains("hunter"),
                "{url}: {error}"
            );
        }
    }
}

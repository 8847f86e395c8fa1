//! Decodes `auth:`, which makes authentication mandatory.

use std::{fs, path::PathBuf};

use api::{Access, Group, OidcAuth, ProxyAuth};
use model::{
    Millis,
    access::{AccessRight, Role},
    decode::{Fields, text, word},
    kind::{CustomType, FileContent, Key, Table, ValueType},
    selector::{MAX_SELECTOR, Selector},
};
use oidc::{Provider, Settings};
use reqwest::{Url, header::HeaderName};
use serde_json::{Value, json};

use super::peers::file_only;

const TEXT: ValueType = ValueType::Text(1_000);
const MAX_ITEMS: usize = 1_000;
const DAY: Millis = Millis::from_secs(86_400);

pub(super) const KEY: Key = Key::new(
    "auth",
    ValueType::Object(&[
        Key::new(
            "oidc",
            ValueType::Object(OIDC),
            "OpenID Connect provider that users sign in with.",
        ),
        Key::new(
            "proxy",
            ValueType::Object(PROXY),
            "Reverse proxy that authenticates users, for example with LDAP or SAML.",
        ),
        Key::new(
            "session_lifetime",
            ValueType::Duration(Millis::from_secs(60), DAY.times(30)),
            "Time after which a user must sign in again. Defaults to 12h for local users, and to 1h for `oidc`, \
             whose groups are read only at sign-in.",
        ),
        Key::new(
            "require_approval",
            ValueType::Bool,
            "Make applying or rolling back the configuration, and granting the admin role, wait for a second admin.",
        ),
        Key::new(
            "require_approval_for",
            ValueType::List(MAX_ITEMS, &TEXT),
            "Kinds of object, such as `rule-groups` and `receivers`, whose changes over the API also wait for an \
             admin's approval. Needs `require_approval`.",
        ),
        Key::new(
            "access_log",
            ValueType::Bool,
            "Write each call that needs credentials, including reads, to the node's log.",
        ),
        Key::new(
            "personal_data_retention",
            ValueType::Duration(DAY, DAY.times(3_650)),
            "Age at which personal data is deleted. By default it is not deleted by age.",
        ),
        Key::new(
            "calls_per_second",
            ValueType::Integer(1, 1_000_000),
            "Rate limit for each token or user on each node.",
        )
        .defaults_to("2000"),
    ]),
    "Requires every caller to authenticate, with a token from `bellwether token create`, as a user from \
     `bellwether user create`, or through `oidc` or `proxy`. `auth: {}` enables tokens and local users. \
     Must be the same on all nodes.",
);

const OIDC: &[Key] = &[
    Key::new("issuer_url", TEXT, "Issuer URL, exactly as in the provider's discovery document.")
        .required(),
    Key::new("client_id", TEXT, "Client ID that is registered with the provider.").required(),
    Key::new(
        "client_secret_file",
        ValueType::File(FileContent::Anything),
        "File that contains the client secret.",
    ),
    Key::new(
        "client_secret_secret",
        TEXT,
        "Secret to use instead of `client_secret_file`. Its origins must include the provider's token endpoint.",
    ),
    Key::new(
        "ca_file",
        ValueType::File(FileContent::CaCertificates),
        "CA certificates (PEM) used to verify the provider. Defaults to the system's.",
    ),
    Key::new("groups_claim", TEXT, "Claim that lists a user's groups.").defaults_to("groups"),
    Key::new(
        "redirect_url",
        TEXT,
        "URL that browsers return to after signing in. Defaults to /auth/callback on the requested host. \
         Set it behind a proxy that terminates TLS.",
    ),
    Key::new(
        "scopes",
        ValueType::List(MAX_ITEMS, &TEXT),
        "Scopes to request in addition to `openid`.",
    )
    .defaults_to(r#"["profile"]"#),
    Key::new(
        "audiences",
        ValueType::List(MAX_ITEMS, &TEXT),
        "Other clients of the provider whose tokens are also accepted.",
    ),
    ROLES,
];

const PROXY: &[Key] = &[
    Key::new(
        "secret_file",
        ValueType::File(FileContent::Anything),
        "File with a secret of at least 32 characters, which the proxy sends in the header \
         Bellwether-Proxy-Secret. It is read when the node starts.",
    )
    .required(),
    file_only("secret_secret"),
    Key::new("user_header", TEXT, "Header with the user's name.").defaults_to("Remote-User"),
    Key::new("groups_header", TEXT, "Header with the user's groups.").defaults_to("Remote-Groups"),
    Key::new("groups_separator", TEXT, "Character between two groups.").defaults_to(","),
    ROLES,
];

const ROLES: Key = Key::new(
    "roles",
    ValueType::List(MAX_ITEMS, &ValueType::Object(GROUP)),
    "Roles by group. Of the entries that match a user's groups, the first for each `team` applies, and the first \
     without one.",
)
.required();

const GROUP: &[Key] = &[
    Key::new("group", TEXT, "Name of the group at the provider.").required(),
    Key::new("role", ValueType::Custom(&ROLE), "Role of the group's members.").required(),
    Key::new(
        "selector",
        ValueType::Text(MAX_SELECTOR),
        "Label selector that limits the role to some resources, such as team=shop. Defaults to all.",
    ),
    Key::new(
        "team",
        TEXT,
        "Team in which the group's members have the role, instead of `selector`.",
    ),
    Key::new("manager", ValueType::Bool, "Make the group's members managers of `team`."),
    Key::new(
        "reads_all",
        ValueType::Bool,
        "Let the group's members also read everything, as viewers.",
    ),
];

const ROLE: CustomType = CustomType {
    read: |value| role(value).map(|_| value.clone()),
    schema: || json!({"enum": Role::ALL.map(Role::as_str)}),
};

/// Authentication settings.
#[derive(Debug, Clone, Default)]
pub(crate) struct Auth {
    pub(crate) access: Access,
    /// The rate limit per token or user. If `None`, the API's default applies.
    pub(crate) calls_per_second: Option<u32>,
}

/// Resolves a relative path, given its JSON pointer.
type PathResolver<'a> = &'a dyn Fn(&str, &str) -> PathBuf;

/// `fields` and `root` are the same mapping, but only `fields` distinguishes an empty key from an absent one.
pub(super) fn decode(
    fields: &Fields<'_>,
    root: &Table<'_>,
    resolve_path: PathResolver<'_>,
) -> Option<Auth> {
    if fields.is_left_empty("auth") {
        // Treating an empty key as absent would disable authentication.
        let detail =
            "is empty; write `auth: {}` to require a token from all callers, or remove the key";
        root.problem("auth", detail);
    }
    let table = root.table("auth")?;
    let retention = table.get::<Millis>("personal_data_retention");
    let access = Access {
        oidc: table.table("oidc").and_then(|oidc| decode_oidc(&oidc, resolve_path)),
        proxy: table.table("proxy").and_then(|proxy| decode_proxy(&proxy, resolve_path)),
        session_lifetime: table.get("session_lifetime"),
        require_approval: table.value("require_approval"),
        require_approval_for: table.list("require_approval_for", |_, kind| {
            configuration::kind::named(kind.as_str().unwrap_or_default())
        }),
        access_log: table.value("access_log"),
        personal_data_retention: retention.map(Millis::as_duration),
        is_exposed: false,
    };
    if !access.require_approval && !access.require_approval_for.is_empty() {
        // One admin could otherwise change the objects with `config apply`, or create a second admin.
        table.problem("require_approval_for", "has no effect without `require_approval: true`");
    }
    Some(Auth { access, calls_per_second: table.written("calls_per_second") })
}

fn decode_proxy(table: &Table<'_>, resolve_path: PathResolver<'_>) -> Option<ProxyAuth> {
    let user_header = table.parse("user_header", header_name);
    let groups_header = table.parse("groups_header", header_name);
    let separator = table.parse("groups_separator", character);
    let groups = groups(table);
    let path = resolve_path(&table.at("secret_file"), &table.get::<String>("secret_file")?);
    // An unreadable file is reported like those of all other keys, and is only a warning with `--syntax-only`.
    let secret = fs::read(path).ok()?;
    let proxy =
        ProxyAuth::new(secret.trim_ascii(), user_header?, groups_header?, separator?, groups);
    proxy.map_err(|detail| table.problem("secret_file", detail)).ok()
}

fn character(value: &Value) -> Result<char, String> {
    word(value)?.parse().map_err(|_| "expected one character, such as \";\"".to_owned())
}

fn header_name(value: &Value) -> Result<HeaderName, String> {
    word(value)?
        .parse()
        .map_err(|_| "expected the name of a header, such as Remote-User".to_owned())
}

fn groups(table: &Table<'_>) -> Vec<Group> {
    let groups = table.each("roles", group);
    if groups.is_empty() && table.raw("roles").is_some() {
        table.problem("roles", "lists no group, so no signed-in user would have any permission");
    }
    groups
}

fn decode_oidc(table: &Table<'_>, resolve_path: PathResolver<'_>) -> Option<OidcAuth> {
    let file = |key| table.get::<String>(key).map(|path| resolve_path(&table.at(key), &path));
    let redirect_url = table
        .parse("redirect_url", |url| word(url)?.parse::<Url>().map_err(|error| error.to_string()));
    let groups = groups(table);
    let scopes = table.written("scopes").filter(|scopes: &Vec<String>| !scopes.is_empty());
    if table.raw("client_secret_file").is_some() && table.raw("client_secret_secret").is_some() {
        table.problem("client_secret_secret", "set this or `client_secret_file`, not both");
    }
    let settings = Settings {
        issuer_url: table.get("issuer_url")?,
        client_id: table.get("client_id")?,
        client_secret_file: file("client_secret_file"),
        client_secret_secret: table.get("client_secret_secret"),
        scopes: scopes.or_else(|| table.default("scopes")).unwrap_or_default(),
        groups_claim: table.value("groups_claim"),
        ca_file: file("ca_file"),
        also_audiences: table.value("audiences"),
    };
    let provider =
        Provider::new(settings).map_err(|reason| table.reject(reason.to_string())).ok()?;
    Some(OidcAuth { provider, groups, redirect_url })
}

fn role(value: &Value) -> Result<Role, String> {
    text(20)(value)?.parse()
}

fn group(table: &Table<'_>) -> Option<Group> {
    let within = table.parse("selector", |value| {
        word(value)?.parse::<Selector>().map_err(|error| error.to_string())
    });
    let (role, within) = (table.parse("role", role)?, within.unwrap_or_default());
    if role.has(AccessRight::Manage) && !within.is_empty() {
        table.problem(
            "selector",
            "cannot limit the admin role, which covers all resources; remove it",
        );
    }
    let team = table.get::<String>("team");
    let is_manager: bool = table.value("manager");
    if team.is_some() && !within.is_empty() {
        table.problem("selector", "set this or `team`, not both");
    }
    if team.is_some() && role == Role::Admin {
        table.problem("role", "a team has no admins; use `operator` and `manager: true`");
    } else if is_manager && (team.is_none() || role != Role::Operator) {
        table.problem("manager", "needs `team` and the role `operator`");
    }
    let reads_all = table.value("reads_all");
    Some(Group { name: table.get("group")?, role, within, team, is_manager, reads_all })
}

#[cfg(test)]
mod tests {
    use model::decode::Problems;

    use super::*;

    fn read(document: &Value) -> (Option<Auth>, Vec<String>) {
        let problems = Problems::default();
        let mut root = Fields::new(document, "", &problems).unwrap();
        let table = Table::of(&mut root, &[KEY]);
        let auth = decode(&root, &table, &|_, path| path.into());
        (auth, problems.into_vec().into_iter().map(|found| found.pointer).collect())
    }

    #[test]
    fn the_documented_rate_limit_is_the_default_of_the_api() {
        let declared =
            Table::defaults(KEY.value_type.keys(), &Problems::default()).get("calls_per_second");
        assert_eq!(declared, Some(api::Limits::default().calls_per_second));
    }

    #[test]
    fn approval_for_objects_needs_known_kinds_and_approval_in_general() {
        let problems = |is_required: bool, kind: &str| {
            let auth = json!({"require_approval": is_required, "require_approval_for": [kind]});
            read(&json!({"auth": auth})).1
        };
        assert!(problems(true, "rule-groups").is_empty());
        assert_eq!(problems(true, "rules"), ["/auth/require_approval_for/0"]);
        assert_eq!(problems(false, "rule-groups"), ["/auth/require_approval_for"]);
    }

    #[test]
    fn empty_auth_key_is_rejected() {
        assert!(read(&json!({})).0.is_none());
        assert!(read(&json!({"auth": {}})).0.is_some());
        for bad in [json!({"auth": null}), json!({"auth": true}), json!({"auth": {"tokens": []}})] {
            assert_eq!(read(&bad).1.len(), 1, "{bad}");
        }
    }

    #[test]
    fn a_provider_is_read_with_the_roles_of_its_groups() {
        let oidc = json!({"issuer_url": "https://login.example", "client_id": "bellwether",
            "roles": [{"group": "sre", "role": "admin"},
                {"group": "shop", "role": "operator", "selector": "team=shop"}]});
        let (auth, problems) = read(&json!({"auth": {"oidc": oidc}}));
        assert_eq!(problems, [""; 0]);
        let groups = auth.unwrap().access.oidc.unwrap().groups;
        assert_eq!(
            (groups[0].role, groups[1].within.to_string().as_str()),
            (Role::Admin, "team=shop")
        );
    }

    #[test]
    fn a_group_of_a_team_has_no_selector_and_no_admins() {
        let oidc = json!({"issuer_url": "https://login.example", "client_id": "bellwether", "roles": [
            {"group": "a", "role": "operator", "team": "shop", "manager": true, "reads_all": true},
            {"group": "b", "role": "admin", "team": "shop"},
            {"group": "c", "role": "viewer", "team": "shop", "selector": "a=b"},
            {"group": "d", "role": "operator", "manager": true}]});
        let expected =
            ["1/role", "2/selector", "3/manager"].map(|at| format!("/auth/oidc/roles/{at}"));
        assert_eq!(read(&json!({"auth": {"oidc": oidc}})).1, expected);
    }

    #[test]
    fn a_key_that_is_read_at_the_start_cannot_name_a_secret() {
        let proxy = json!({"secret_secret": "sso", "roles": [{"group": "sre", "role": "admin"}]});
        let (_, problems) = read(&json!({"auth": {"proxy": proxy}}));
        assert!(problems.contains(&"/auth/proxy/secret_secret".to_owned()), "{problems:?}");
    }

    #[test]
    fn a_proxy_needs_a_long_secret() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let proxy =
            json!({"secret_file": file.path(), "roles": [{"group": "sre", "role": "admin"}]});
        let document = json!({"auth": {"proxy": proxy}});
        fs::write(&file, format!("{}\n", "s".repeat(31))).unwrap();
        assert_eq!(read(&document).1, ["/auth/proxy/secret_file"]);
        fs::write(&file, "s".repeat(32)).unwrap();
        assert!(read(&document).0.unwrap().access.proxy.is_some());
    }

    #[test]
    fn invalid_or_empty_roles_are_reported() {
        let oidc = json!({"issuer_url": "http://login.example", "client_id": "bellwether",
            "roles": [{"group": "sre", "role": "admin", "selector": "a=b"}, {"group": "x", "role": "root"}]});
        let expected = ["/auth/oidc/roles/0/selector", "/auth/oidc/roles/1/role", "/auth/oidc"];
        assert_eq!(read(&json!({"auth": {"oidc": oidc}})).1, expected);
        let no_roles =
            json!({"issuer_url": "https://login.example", "client_id": "b", "roles": []});
        assert_eq!(read(&json!({"auth": {"oidc": no_roles}})).1, ["/auth/oidc/roles"]);
    }
}

//! The notification providers that have an integration, and how their settings correspond.

use serde_json::json;

use super::{http, row::Row};
use crate::draft::Draft;
use Field::{Custom, Flag, Integer, Secret, Text};

pub(super) struct Provider {
    /// The `type` in Uptime Kuma.
    pub(super) name: &'static str,
    pub(super) integration: &'static str,
    /// The prefixes of its settings, separated by spaces. A notification retains those of its earlier types, too.
    pub(super) prefixes: &'static str,
    pub(super) fields: &'static [Field],
}

/// A setting of Uptime Kuma, followed by the key of the integration.
pub(super) enum Field {
    Text(&'static str, &'static str),
    Integer(&'static str, &'static str),
    Flag(&'static str, &'static str),
    Secret(&'static str, &'static str),
    /// Settings, separated by spaces, and the function that converts them.
    Custom(&'static str, fn(&mut Draft, &Row)),
}

pub(super) const PROVIDERS: &[Provider] = &[
    Provider {
        name: "smtp",
        integration: "email_configs",
        prefixes: "smtp custom",
        fields: &[
            Text("smtpFrom", "from"),
            Custom("smtpTo smtpCC", recipients),
            Custom(
                "smtpHost smtpPort smtpSecure smtpIgnoreTLSError smtpIgnoreSTARTTLS",
                mail_server,
            ),
            Text("smtpUsername", "auth_username"),
            Secret("smtpPassword", "auth_password_file"),
        ],
    },
    Provider {
        name: "webhook",
        integration: "webhook_configs",
        prefixes: "webhook",
        fields: &[
            Secret("webhookURL", "url_file"),
            Custom("webhookContentType webhookCustomBody webhookAdditionalHeaders", webhook),
        ],
    },
    Provider {
        name: "slack",
        integration: "slack_configs",
        prefixes: "slack",
        fields: &[
            Secret("slackwebhookURL", "api_url_file"),
            Text("slackchannel", "channel"),
            Text("slackusername", "username"),
            Text("slackiconemo", "icon_emoji"),
        ],
    },
    Provider {
        name: "discord",
        integration: "discord_configs",
        prefixes: "discord",
        fields: &[
            Custom("discordWebhookUrl discordChannelType", discord),
            Text("discordUsername", "username"),
            Text("discordPrefixMessage", "content"),
        ],
    },
    Provider {
        name: "teams",
        integration: "msteamsv2_configs",
        prefixes: "teams",
        fields: &[Secret("webhookUrl", "webhook_url_file")],
    },
    Provider {
        name: "telegram",
        integration: "telegram_configs",
        prefixes: "telegram",
        fields: &[
            Secret("telegramBotToken", "bot_token_file"),
            Integer("telegramChatID", "chat_id"),
            Integer("telegramMessageThreadID", "message_thread_id"),
            Flag("telegramSendSilently", "disable_notifications"),
            Text("telegramServerUrl", "api_url"),
        ],
    },
    Provider {
        name: "mattermost",
        integration: "mattermost_configs",
        prefixes: "mattermost",
        fields: &[
            Secret("mattermostWebhookUrl", "webhook_url_file"),
            Text("mattermostchannel", "channel"),
            Text("mattermostusername", "username"),
            Text("mattermosticonurl", "icon_url"),
        ],
    },
    Provider {
        name: "GoogleChat",
        integration: "googlechat_configs",
        prefixes: "googleChat",
        fields: &[Secret("googleChatWebhookURL", "webhook_url_file")],
    },
    Provider {
        name: "matrix",
        integration: "matrix_configs",
        prefixes: "matrix",
        fields: &[
            Text("homeserverUrl", "homeserver_url"),
            Text("internalRoomId", "room_id"),
            Secret("accessToken", "access_token_file"),
        ],
    },
    Provider {
        name: "pushover",
        integration: "pushover_configs",
        prefixes: "pushover",
        fields: &[
            Secret("pushoveruserkey", "user_key_file"),
            Secret("pushoverapptoken", "token_file"),
            Text("pushoverdevice", "device"),
            Text("pushoversounds", "sound"),
            Text("pushovertitle", "title"),
            Custom("pushoverpriority", pushover_priority),
        ],
    },
    Provider {
        name: "gotify",
        integration: "gotify_configs",
        prefixes: "gotify",
        fields: &[
            Text("gotifyserverurl", "url"),
            Secret("gotifyapplicationToken", "token_file"),
            Text("gotifyPriority", "priority"),
        ],
    },
    Provider {
        name: "ntfy",
        integration: "ntfy_configs",
        prefixes: "ntfy",
        fields: &[
            Text("ntfyserverurl", "url"),
            Secret("ntfytopic", "topic_file"),
            Custom(
                "ntfyAuthenticationMethod ntfyusername ntfypassword ntfyaccesstoken",
                ntfy_login,
            ),
        ],
    },
    Provider {
        name: "twilio",
        integration: "twilio_configs",
        prefixes: "twilio",
        fields: &[
            Text("twilioAccountSID", "account_sid"),
            Text("twilioApiKey", "api_key_sid"),
            Secret("twilioAuthToken", "auth_token_file"),
            Text("twilioFromNumber", "from"),
            Text("twilioToNumber", "to"),
        ],
    },
    Provider {
        name: "PagerDuty",
        integration: "pagerduty_configs",
        prefixes: "pagerduty",
        fields: &[
            Secret("pagerdutyIntegrationKey", "routing_key_file"),
            Text("pagerdutyIntegrationUrl", "url"),
            Text("pagerdutyPriority", "severity"),
            Custom("pagerdutyAutoResolve", pagerduty_resolve),
        ],
    },
    Provider {
        name: "Opsgenie",
        integration: "opsgenie_configs",
        prefixes: "opsgenie",
        fields: &[
            Secret("opsgenieApiKey", "api_key_file"),
            Custom("opsgenieRegion opsgeniePriority", opsgenie),
        ],
    },
];

fn recipients(draft: &mut Draft, config: &Row) {
    let all: Vec<_> = ["smtpTo", "smtpCC"].iter().filter_map(|key| config.text(key)).collect();
    draft.check["to"] = all.join(", ").into();
}

fn mail_server(draft: &mut Draft, config: &Row) {
    let is_implicit = config.is_on("smtpSecure");
    let default_port = if is_implicit { 465 } else { 587 };
    draft.check["smarthost"] = config.address("smtpHost", "smtpPort", default_port).into();
    if is_implicit {
        draft.check["force_implicit_tls"] = true.into();
    } else if config.is_on("smtpIgnoreSTARTTLS") && !config.has("smtpPassword") {
        draft.check["require_tls"] = false.into();
    } else {
        draft.notes.push(
            "STARTTLS is required; for a relay without it, set `require_tls: false`".to_owned(),
        );
    }
    if config.is_on("smtpIgnoreTLSError") {
        draft.check["tls_config"] = json!({"insecure_skip_verify": true});
    }
}

fn webhook(draft: &mut Draft, config: &Row) {
    for (name, value) in http::headers(draft, config, "webhookAdditionalHeaders") {
        if name.eq_ignore_ascii_case("authorization")
            && let Some((scheme, credentials)) = value.trim().split_once(' ')
        {
            authorization(draft, scheme, credentials.to_owned());
        } else if !name.eq_ignore_ascii_case("content-type") {
            let pointer = model::decode::child("/http_config/http_headers", &name);
            draft.check["http_config"]["http_headers"][name] = json!({"files": [""]});
            draft.secrets.push((format!("{pointer}/files/0"), value));
        }
    }
    draft.lost.push(
        "the request format; it posts Alertmanager's JSON, so adapt the service or set `payload`"
            .to_owned(),
    );
}

fn authorization(draft: &mut Draft, scheme: &str, credentials: String) {
    draft.check["http_config"]["authorization"]["type"] = scheme.into();
    draft.secret("http_config/authorization/credentials_file", credentials);
}

fn discord(draft: &mut Draft, config: &Row) {
    let mut url = config.trimmed("discordWebhookUrl");
    if config.is("discordChannelType", "postToThread") {
        let separator = if url.contains('?') { '&' } else { '?' };
        url += &format!("{separator}thread_id={}", config.trimmed("threadId"));
    } else if config.is("discordChannelType", "createNewForumPost") {
        draft.blockers.push("it creates forum posts, which is not supported".to_owned());
    }
    draft.secret("webhook_url_file", url);
}

/// The integration's default is the emergency priority, which repeats until it is confirmed.
fn pushover_priority(draft: &mut Draft, config: &Row) {
    draft.check["priority"] = config.text("pushoverpriority").as_deref().unwrap_or("0").into();
}

fn ntfy_login(draft: &mut Draft, config: &Row) {
    if config.is("ntfyAuthenticationMethod", "accessToken") {
        authorization(draft, "Bearer", config.trimmed("ntfyaccesstoken"));
    } else if config.has("ntfyusername") && !config.is("ntfyAuthenticationMethod", "none") {
        draft.check["http_config"]["basic_auth"]["username"] =
            config.trimmed("ntfyusername").into();
        draft.secret("http_config/basic_auth/password_file", config.trimmed("ntfypassword"));
    }
}

fn pagerduty_resolve(draft: &mut Draft, config: &Row) {
    draft.check["send_resolved"] = config.is("pagerdutyAutoResolve", "resolve").into();
    if config.is("pagerdutyAutoResolve", "acknowledge") {
        draft.lost.push("acknowledging the incident after a recovery".to_owned());
    }
}

fn opsgenie(draft: &mut Draft, config: &Row) {
    draft.set(
        "api_url",
        config.is("opsgenieRegion", "eu").then_some("https://api.eu.opsgenie.com/"),
    );
    draft.check["priority"] =
        format!("P{}", config.positive("opsgeniePriority").unwrap_or(3)).into();
}

//! End-to-end tests of alerts, incidents and uptime, with amtool, promtool and a real mail server.

mod actions;
mod amtool;
mod cli_actions;
mod counters;
mod delivery;
mod mail;
mod messages;
mod notify;
mod paging;
mod prometheus_file;
mod receivers;
mod rules;
mod self_alerts;
mod status_pages;
mod support;
mod uptime;
mod without_quorum;

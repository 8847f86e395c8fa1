//! Alerts, incidents and uptime: the real binary, beside amtool, promtool and a real mail server.

mod amtool;
mod counters;
mod delivery;
mod mail;
mod paging;
mod receivers;
mod rules;
mod support;
mod uptime;

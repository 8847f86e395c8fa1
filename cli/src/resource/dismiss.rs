//! `bellwether resource dismiss`.

use api_types::resources::faults::FaultView;
use serde_json::json;

use crate::{
    client::{Client, RESOURCES},
    error::{CliError, Verdict},
    get::fetch_resource,
    output::note,
    rows::{Resource, decode},
    short_names,
    text::printable,
};

/// `bellwether resource dismiss`.
#[derive(Debug, clap::Args)]
#[command(
    after_help = "Examples:\n  bellwether resource dismiss host:db1\n  bellwether resource dismiss host:db1 --code disk_usage_percent --subject /mnt/old"
)]
pub struct DismissArgs {
    /// ID or name of the resource
    #[arg(value_name = "ID")]
    name: String,
    /// Only faults with this code
    #[arg(long)]
    code: Option<String>,
    /// Only faults with this subject, such as a mount
    #[arg(long)]
    subject: Option<String>,
}

impl DismissArgs {
    fn selects(&self, fault: &FaultView) -> bool {
        self.code.as_ref().is_none_or(|code| *code == fault.code)
            && (self.subject.is_none() || self.subject == fault.subject)
    }
}

/// Dismisses the selected faults that are no longer measured.
pub(super) async fn run(args: &DismissArgs, client: &Client) -> Result<Verdict, CliError> {
    let id = short_names::id_for_change(&args.name, client).await?;
    let resource: Resource = decode(&fetch_resource(&id, client).await?)?;
    let path = [&RESOURCES[..], &[id.as_str(), "faults", "dismiss"]].concat();
    for fault in dismissible(&resource, args).map_err(CliError::Failed)? {
        client.create(&path, &json!({"code": fault.code, "subject": fault.subject})).await?;
        note(&format!("dismissed {} on {id}", name(fault)));
    }
    Ok(Verdict::Good)
}

/// Returns the faults to dismiss, or the reason that there are none.
fn dismissible<'a>(
    resource: &'a Resource,
    args: &DismissArgs,
) -> Result<Vec<&'a FaultView>, String> {
    let id = printable(&resource.resource_id);
    let faults = resource.faults.as_ref().ok_or_else(|| {
        "a node of the cluster runs an older version, which does not track faults; upgrade all nodes first".to_owned()
    })?;
    let selected = faults.iter().filter(|fault| args.selects(fault));
    let (measured, unmeasured): (Vec<_>, Vec<_>) = selected.partition(|fault| fault.measured);
    if !unmeasured.is_empty() {
        return Ok(unmeasured);
    }
    Err(match measured.first() {
        Some(fault) => format!(
            "{} on {id} is still measured, so it ends when it recovers; to stop its notifications, use \
             `bellwether incident ack` or `bellwether silence create`",
            name(fault)
        ),
        None => format!("{id} has no such fault; `bellwether describe {id}` lists its faults"),
    })
}

fn name(fault: &FaultView) -> String {
    printable(&match &fault.subject {
        Some(subject) => format!("{} of {subject}", fault.code),
        None => fault.code.clone(),
    })
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;
    use crate::rows::fixture;

    fn selected(faults: &Value, code: Option<&str>, subject: Option<&str>) -> String {
        let resource = fixture(&json!({"resource_id": "host:a", "faults": faults}));
        let args = DismissArgs {
            name: "a".to_owned(),
            code: code.map(str::to_owned),
            subject: subject.map(str::to_owned),
        };
        match dismissible(&resource, &args) {
            Ok(faults) => faults.into_iter().map(name).collect::<Vec<_>>().join(", "),
            Err(error) => format!("error: {error}"),
        }
    }

    #[test]
    fn only_selected_faults_that_are_not_measured_are_dismissed() {
        let faults = json!([
            {"code": "disk", "subject": "/", "measured": true},
            {"code": "disk", "subject": "/old", "measured": false},
            {"code": "queue", "measured": false},
        ]);
        assert_eq!(selected(&faults, None, None), "disk of /old, queue");
        assert_eq!(selected(&faults, Some("queue"), None), "queue");
        assert_eq!(selected(&faults, None, Some("/old")), "disk of /old");
        let measured = selected(&faults, Some("disk"), Some("/"));
        assert!(measured.starts_with("error: disk of / on host:a is still measured"), "{measured}");
        assert!(selected(&faults, Some("raid"), None).starts_with("error: host:a has no such"));
    }

    #[test]
    fn a_node_without_faults_is_reported_as_older() {
        assert!(selected(&Value::Null, None, None).ends_with("upgrade all nodes first"));
    }
}

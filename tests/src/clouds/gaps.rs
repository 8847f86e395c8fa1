//! Healthy responses for calls that moto and gcplocal do not implement.

use serde_json::json;

use super::answers::{Answer, Asked, elements};

/// Turns a `DescribeVolumeStatus` request into `DescribeVolumes`, from whose response the status is built.
pub(super) fn volumes(asked: &Asked) -> Asked {
    Asked {
        body: asked.text().replace("DescribeVolumeStatus", "DescribeVolumes").into(),
        ..asked.clone()
    }
}

pub(super) fn volume_status(volumes: Answer) -> Answer {
    volumes.edited(|xml| {
        let item = |id| format!("<item><volumeId>{id}</volumeId><volumeStatus><status>ok</status></volumeStatus></item>");
        let items: String = elements(xml, "volumeId").into_iter().map(item).collect();
        format!("<DescribeVolumeStatusResponse><volumeStatusSet>{items}</volumeStatusSet></DescribeVolumeStatusResponse>")
    })
}

/// Returns an empty list for collections that gcplocal does not implement.
pub(super) fn of_google(asked: &Asked) -> Option<Answer> {
    let is_lacking = ["operations", "backendServices", "instanceGroupManagers", "timeSeries"]
        .contains(&asked.action().as_str());
    is_lacking.then(|| Answer::json(200, &json!({"kind": "compute#list"})))
}

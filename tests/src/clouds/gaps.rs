//! Healthy responses for calls that moto and gcplocal do not implement.

use serde_json::json;

use super::messages::{CloudRequest, CloudResponse, elements};

/// Turns a `DescribeVolumeStatus` request into `DescribeVolumes`, from whose response the status is built.
pub(super) fn volumes(request: &CloudRequest) -> CloudRequest {
    CloudRequest {
        body: request.text().replace("DescribeVolumeStatus", "DescribeVolumes").into(),
        ..request.clone()
    }
}

pub(super) fn volume_status(volumes: CloudResponse) -> CloudResponse {
    volumes.edited(|xml| {
        let item = |id| format!("<item><volumeId>{id}</volumeId><volumeStatus><status>ok</status></volumeStatus></item>");
        let items: String = elements(xml, "volumeId").into_iter().map(item).collect();
        format!("<DescribeVolumeStatusResponse><volumeStatusSet>{items}</volumeStatusSet></DescribeVolumeStatusResponse>")
    })
}

/// Returns an empty list for collections that gcplocal does not implement.
pub(super) fn google_stub(request: &CloudRequest) -> Option<CloudResponse> {
    let is_unimplemented = ["operations", "backendServices", "instanceGroupManagers", "timeSeries"]
        .contains(&request.action().as_str());
    is_unimplemented.then(|| CloudResponse::json(200, &json!({"kind": "compute#list"})))
}

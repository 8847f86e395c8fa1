//! Creates and modifies resources in moto, in any account.

use anyhow::{Context, Result, ensure};
use reqwest::{Method, RequestBuilder};
use serde_json::{Value, json};

use super::messages::elements;

/// A moto client for one account and region. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Moto {
    client: reqwest::Client,
    url: String,
    account: String,
    region: String,
}

/// Returns an entry for a source's `accounts` list.
#[must_use]
pub fn role(account: &str) -> Value {
    json!({"role_arn": format!("arn:aws:iam::{account}:role/monitor")})
}

impl Moto {
    pub(super) fn new(url: String) -> Self {
        Self {
            client: reqwest::Client::new(),
            url,
            account: "123456789012".to_owned(),
            region: "us-east-1".to_owned(),
        }
    }

    /// Returns a client for another account and region.
    #[must_use]
    pub fn within(&self, account: &str, region: &str) -> Self {
        Self { account: account.to_owned(), region: region.to_owned(), ..self.clone() }
    }

    /// Calls an action and returns the text of every `wanted` element in the response.
    ///
    /// # Errors
    ///
    /// Fails if moto rejects the call.
    pub async fn call(
        &self,
        (service, action): (&str, &str),
        parameters: &[(&str, &str)],
        wanted: &str,
    ) -> Result<Vec<String>> {
        let version = match service {
            "elasticloadbalancing" => "2015-12-01",
            _ => "2016-11-15",
        };
        let form = [&[("Action", action), ("Version", version)], parameters].concat();
        let response = self.signed(Method::POST, service, "").form(&form).send().await?;
        let (status, xml) = (response.status(), response.text().await?);
        ensure!(status.is_success(), "{action}: {xml}");
        Ok(elements(&xml, wanted).into_iter().map(str::to_owned).collect())
    }

    /// Calls an action and returns the text of the first `wanted` element.
    pub(super) async fn make(
        &self,
        call: (&str, &str),
        parameters: &[(&str, &str)],
        wanted: &str,
    ) -> Result<String> {
        self.call(call, parameters, wanted)
            .await?
            .into_iter()
            .next()
            .with_context(|| format!("the response to {} has no {wanted}", call.1))
    }

    /// Launches instances with a name and an `env` tag, and returns their ids.
    ///
    /// # Errors
    ///
    /// Fails if moto rejects the call.
    pub async fn run(&self, count: usize, name: &str, env: &str) -> Result<Vec<String>> {
        let (count, zone) = (count.to_string(), format!("{}a", self.region));
        let parameters = [
            ("ImageId", "ami-12c6146b"),
            ("InstanceType", "m7g.large"),
            ("MinCount", &count),
            ("MaxCount", &count),
            ("Placement.AvailabilityZone", &zone),
            ("TagSpecification.1.ResourceType", "instance"),
            ("TagSpecification.1.Tag.1.Key", "Name"),
            ("TagSpecification.1.Tag.1.Value", name),
            ("TagSpecification.1.Tag.2.Key", "env"),
            ("TagSpecification.1.Tag.2.Value", env),
        ];
        let mut ids = self.call(("ec2", "RunInstances"), &parameters, "instanceId").await?;
        ids.dedup();
        Ok(ids)
    }

    /// Stops, starts or terminates an instance with an action such as `StopInstances`.
    ///
    /// # Errors
    ///
    /// Fails if moto rejects the call.
    pub async fn change(&self, action: &str, id: &str) -> Result<()> {
        self.call(("ec2", action), &[("InstanceId.1", id)], "").await.map(drop)
    }

    /// Writes data points to CloudWatch, each as (instance, metric name, time, value).
    ///
    /// # Errors
    ///
    /// Fails if moto rejects the call.
    pub async fn report(
        &self,
        namespace: &str,
        points: &[(&str, &str, model::WallTime, f64)],
    ) -> Result<()> {
        let point = |(id, name, at, value): &(&str, &str, model::WallTime, f64)| json!({"MetricName": name, "Dimensions": [{"Name": "InstanceId", "Value": id}], "Timestamp": at.0 / 1_000, "Value": value});
        let body = json!({"Namespace": namespace, "MetricData": points.iter().map(point).collect::<Vec<_>>()});
        let request = self
            .signed(Method::POST, "monitoring", "")
            .header("x-amz-target", "GraniteServiceVersion20100801.PutMetricData");
        request
            .header("content-type", "application/x-amz-json-1.0")
            .body(body.to_string())
            .send()
            .await?
            .error_for_status()?;
        Ok(())
    }

    /// Writes the S3 object `BUCKET/KEY`.
    ///
    /// # Errors
    ///
    /// Fails if moto rejects the call.
    pub async fn put(&self, path: &str, text: String) -> Result<()> {
        self.signed(Method::PUT, "s3", path)
            .header("content-type", "text/csv")
            .body(text)
            .send()
            .await?
            .error_for_status()?;
        Ok(())
    }

    /// moto reads the service and region from the signature, but does not verify it.
    fn signed(&self, method: Method, service: &str, path: &str) -> RequestBuilder {
        let signature = format!(
            "AWS4-HMAC-SHA256 Credential=seed/20260101/{}/{service}/aws4_request, SignedHeaders=host, Signature=0",
            self.region
        );
        self.client
            .request(method, format!("{}/{path}", self.url))
            .header("authorization", signature)
            .header("x-moto-account-id", &self.account)
    }
}

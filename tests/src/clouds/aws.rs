//! Makes and changes resources in moto, in any account.

use anyhow::{Context, Result, ensure};
use reqwest::{Method, RequestBuilder};
use serde_json::{Value, json};

use super::answers::elements;

/// A client of moto, in one account and region. A cheap clone.
#[derive(Debug, Clone)]
pub struct Moto {
    client: reqwest::Client,
    url: String,
    account: String,
    region: String,
}

/// An entry of `accounts`.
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

    /// The same in another account and region.
    #[must_use]
    pub fn within(&self, account: &str, region: &str) -> Self {
        Self { account: account.to_owned(), region: region.to_owned(), ..self.clone() }
    }

    /// Makes a call, and returns the text of each element of a name in the answer.
    ///
    /// # Errors
    /// moto refuses.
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
        let answer = self.signed(Method::POST, service, "").form(&form).send().await?;
        let (status, xml) = (answer.status(), answer.text().await?);
        ensure!(status.is_success(), "{action}: {xml}");
        Ok(elements(&xml, wanted).into_iter().map(str::to_owned).collect())
    }

    /// The same for one element.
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
            .with_context(|| format!("{} answers no {wanted}", call.1))
    }

    /// Starts instances with a name and the tag `env`, and returns their ids.
    ///
    /// # Errors
    /// moto refuses.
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

    /// Stops, starts or terminates an instance: `StopInstances` and the like.
    ///
    /// # Errors
    /// moto refuses.
    pub async fn change(&self, action: &str, id: &str) -> Result<()> {
        self.call(("ec2", action), &[("InstanceId.1", id)], "").await.map(drop)
    }

    /// Reports points of instances to CloudWatch: the instance, the series, the time and the value.
    ///
    /// # Errors
    /// moto refuses.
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

    /// Writes an object: `BUCKET/KEY`.
    ///
    /// # Errors
    /// moto refuses.
    pub async fn put(&self, path: &str, text: String) -> Result<()> {
        self.signed(Method::PUT, "s3", path)
            .header("content-type", "text/csv")
            .body(text)
            .send()
            .await?
            .error_for_status()?;
        Ok(())
    }

    /// moto reads service and region from the signature, and checks none.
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

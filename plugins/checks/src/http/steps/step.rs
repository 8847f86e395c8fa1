//! Runs one step: fills in its variables, sends its request, and captures values from the response.

use std::{collections::BTreeMap, sync::Arc};

use client::{
    Budget, ProbeError, scrub,
    secrets::{SecretRef, without_line_break},
};
use hyper::header::{CONTENT_TYPE, HeaderValue};
use model::Outcome;
use url::Url;

use super::{
    capture::Capture,
    declared::StepKeys,
    variables::{Escape, Values, substitute, used_in},
};
use crate::http::{
    CookieJar, HttpProbe, HttpResponse, Measurements, Prepared, assertion, body, reasons,
};

/// Shorter captured values, such as row numbers, stay in reasons: they would also match ports and statuses.
const MIN_TOKEN_BYTES: usize = 8;

/// The state that the steps of one run share.
#[derive(Default)]
pub(super) struct Session {
    cookies: CookieJar,
    captured: Values,
}

/// A compiled step.
pub(super) struct Step {
    label: String,
    pub(super) http: HttpProbe,
    /// The URL as written, because parsing escapes the braces of variables.
    url: String,
    body_secrets: BTreeMap<String, String>,
    captures: Arc<[Capture]>,
}

impl Step {
    pub(super) fn new(number: usize, keys: &StepKeys, http: HttpProbe) -> Result<Self, String> {
        let name = keys.name.as_ref().map(|name| format!(" ({name})")).unwrap_or_default();
        let captures = keys.capture.iter().map(|(name, keys)| Capture::new(name, keys));
        Ok(Self {
            label: format!("step {number}{name}"),
            http,
            url: keys.request.url.clone(),
            body_secrets: keys.body_secrets.clone(),
            captures: captures.collect::<Result<_, _>>()?,
        })
    }

    /// Runs the step, and names it in the reason of a failure or miss.
    pub(super) async fn run(
        &self,
        session: &mut Session,
        budget: Budget,
        measurements: &mut Measurements,
    ) -> Result<Outcome, ProbeError> {
        let mut result = self.execute(session, budget, measurements).await;
        if let Ok(Outcome::Failed { reason, .. })
        | Err(ProbeError::Failed { reason, .. } | ProbeError::Missed { detail: reason, .. }) =
            &mut result
        {
            *reason = format!("{}: {reason}", self.label);
        }
        result
    }

    async fn execute(
        &self,
        session: &mut Session,
        budget: Budget,
        measurements: &mut Measurements,
    ) -> Result<Outcome, ProbeError> {
        let mut first = self.http.prepare(budget).await?;
        self.fill_head(&mut first, &session.captured)?;
        self.fill_body(&mut first, session, budget).await?;
        let (hop, mut response) =
            self.http.fetch(first, &mut session.cookies, budget, measurements).await?;
        if self.captures.is_empty() {
            return self.http.evaluate(&hop, response, budget, measurements).await;
        }
        self.http.check_status(&hop, &response)?;
        let captured = self.capture(&mut response, budget).await;
        response.finish(budget).await;
        let captured = captured.map_err(|error| reasons::with_request(&hop, error))?;
        for token in captured.values().filter(|value| value.len() >= MIN_TOKEN_BYTES) {
            scrub::record(|sent| sent.add(token));
        }
        session.captured.extend(captured);
        Ok(self.http.certificate_outcome(measurements))
    }

    fn fill_head(&self, request: &mut Prepared, values: &Values) -> Result<(), ProbeError> {
        let url = Url::parse(&substitute(&self.url, values, Escape::Percent)?).ok();
        // The secrets were authorized for the origin as written.
        let url = url.filter(|url| url.origin() == request.hop.url.origin());
        request.hop.url =
            url.ok_or_else(|| ProbeError::failed("a variable changes the server of the URL"))?;
        for (name, value) in request.headers.iter_mut().filter(|(_, value)| !value.is_sensitive()) {
            let text = String::from_utf8_lossy(value.as_bytes()).into_owned();
            if used_in(&text).next().is_some() {
                *value = HeaderValue::try_from(substitute(&text, values, Escape::Verbatim)?)
                    .map_err(|_| {
                        ProbeError::failed(format!(
                            "the value for the header `{name}` has a control character"
                        ))
                    })?;
                // Sensitive headers do not follow redirects to other servers.
                value.set_sensitive(true);
            }
        }
        Ok(())
    }

    async fn fill_body(
        &self,
        request: &mut Prepared,
        session: &Session,
        budget: Budget,
    ) -> Result<(), ProbeError> {
        let mut values = session.captured.clone();
        for (name, secret) in &self.body_secrets {
            // `HttpProbe::prepare` has authorized it, as one of `other_secrets`.
            let secret = SecretRef::Named(secret.clone());
            let (_, bytes) =
                self.http.shared.client.secrets.read_unchecked(&secret, budget).await?;
            let value = String::from_utf8_lossy(without_line_break(&bytes)).into_owned();
            values.insert(name.clone(), value);
        }
        let content_type = request.headers.get(CONTENT_TYPE).and_then(|value| value.to_str().ok());
        let escape = Escape::for_content_type(content_type.unwrap_or_default());
        request.body = substitute(&String::from_utf8_lossy(&request.body), &values, escape)?.into();
        Ok(())
    }

    /// Evaluates the body assertions, and then the captures.
    async fn capture(
        &self,
        response: &mut HttpResponse,
        budget: Budget,
    ) -> Result<Values, ProbeError> {
        let (threads, headers) = (&self.http.body_threads, response.headers().clone());
        let content = body::read(response, budget).await?;
        let assertions = &self.http.plan.assertions;
        if !assertions.is_empty() {
            let no_metrics = &mut Vec::new();
            assertion::evaluate(
                assertions,
                headers.clone(),
                content.clone(),
                threads,
                budget,
                no_metrics,
            )
            .await?;
        }
        body::on_thread(&self.captures, threads, budget, move |captures, until| {
            let content = content.decompress()?;
            captures.iter().map(|capture| capture.extract(&headers, &content, until)).collect()
        })
        .await
    }
}

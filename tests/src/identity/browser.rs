//! A minimal browser for sign-in flows: stores cookies, follows redirects and submits forms.

use anyhow::{Context, Result, bail};
use cookie_store::CookieStore;
use reqwest::{
    Client, Request, Response, Url,
    header::{CONTENT_TYPE, COOKIE, LOCATION, SET_COOKIE},
    redirect::Policy,
};

/// Maximum number of pages and redirects in one sign-in.
const MAX_STEPS: usize = 20;

/// An HTTP client with a cookie store.
#[derive(Debug)]
pub struct Browser {
    http: Client,
    cookies: CookieStore,
}

impl Browser {
    /// Creates a browser without cookies.
    ///
    /// # Errors
    ///
    /// Fails if the HTTP client cannot be built.
    pub fn new() -> Result<Self> {
        let http = Client::builder().no_proxy().redirect(Policy::none()).build()?;
        Ok(Self { http, cookies: CookieStore::default() })
    }

    /// Opens a URL without following redirects.
    ///
    /// # Errors
    ///
    /// Fails if no response is received.
    pub async fn open(&mut self, url: &Url) -> Result<Response> {
        let request = self.http.get(url.clone()).build()?;
        self.send(request).await
    }

    /// Signs in to `account` at the provider that `at` leads to, and grants all consents. Returns the provider's final
    /// redirect, a URL under `back`, without opening it.
    ///
    /// # Errors
    ///
    /// Fails if the provider returns neither a form nor a redirect.
    pub async fn sign_in(&mut self, at: &Url, account: &str, back: &Url) -> Result<Url> {
        let mut request = self.http.get(at.clone()).build()?;
        for _ in 0..MAX_STEPS {
            let here = request.url().clone();
            let response = self.send(request).await?;
            if let Some(location) = response.headers().get(LOCATION) {
                let next = here.join(location.to_str()?)?;
                if next.as_str().starts_with(back.as_str()) {
                    return Ok(next);
                }
                request = self.http.get(next).build()?;
                continue;
            }
            let status = response.status();
            let page = response.text().await?;
            let form = form(&page).with_context(|| format!("{here} returned {status}: {page}"))?;
            let (action, prompt) = form;
            let body = format!("prompt={prompt}&login={account}&password=any");
            let post = self.http.post(here.join(action)?).body(body);
            request = post.header(CONTENT_TYPE, "application/x-www-form-urlencoded").build()?;
        }
        bail!("the sign-in at {at} took too many steps")
    }

    async fn send(&mut self, mut request: Request) -> Result<Response> {
        let url = request.url().clone();
        let cookies: Vec<String> = self
            .cookies
            .get_request_values(&url)
            .map(|(name, value)| format!("{name}={value}"))
            .collect();
        if !cookies.is_empty() {
            request.headers_mut().insert(COOKIE, cookies.join("; ").parse()?);
        }
        let response = self.http.execute(request).await?;
        for cookie in response.headers().get_all(SET_COOKIE) {
            self.cookies.parse(cookie.to_str()?, &url)?;
        }
        Ok(response)
    }
}

/// Returns the action URL of a page's form, and its prompt (login or consent).
fn form(page: &str) -> Option<(&str, &str)> {
    let value = |before: &str| page.split_once(before)?.1.split_once('"').map(|(value, _)| value);
    Some((value("action=\"")?, value("name=\"prompt\" value=\"")?))
}

//! Runs the binary, and serves canned responses to it.

use std::{
    io::{BufRead, BufReader, Read, Write},
    net::{TcpListener, TcpStream},
    process::{Child, Command, Stdio},
    sync::{Arc, Mutex, mpsc},
    time::Duration,
};

use serde_json::Value;

/// The result of running the binary.
#[derive(Debug)]
pub(crate) struct Run {
    /// The exit code.
    pub(crate) code: i32,
    /// Standard output.
    pub(crate) stdout: String,
    /// Standard error.
    pub(crate) stderr: String,
}

/// Runs the binary to completion, isolated from the `BELLWETHER_*` variables of this environment.
pub(crate) fn bellwether(arguments: &[&str]) -> Run {
    let output = command(arguments).output().unwrap();
    Run {
        code: output.status.code().unwrap(),
        stdout: String::from_utf8(output.stdout).unwrap(),
        stderr: String::from_utf8(output.stderr).unwrap(),
    }
}

/// Prepares a run of the binary, for tests that change its environment.
pub(crate) fn command(arguments: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_bellwether"));
    for (name, _) in std::env::vars_os() {
        if name.to_string_lossy().starts_with("BELLWETHER_") {
            command.env_remove(name);
        }
    }
    // Never query this machine's container runtimes.
    command.env("DOCKER_HOST", "unix:///nonexistent/docker.sock");
    command.env("TZ", "UTC").env_remove("VISUAL").env_remove("EDITOR");
    command.env("XDG_STATE_HOME", "/nonexistent");
    command.env("KUBECONFIG", "/nonexistent/kubeconfig");
    // The tests use plain HTTP, which must work without trusted CA certificates.
    command.envs([("SSL_CERT_FILE", "/nonexistent"), ("SSL_CERT_DIR", "/nonexistent")]);
    command.args(arguments);
    command
}

/// A canned response.
#[derive(Debug, Clone)]
pub(crate) struct Canned {
    status: u16,
    headers: String,
    body: String,
}

impl Canned {
    /// A 200 response with a JSON body.
    pub(crate) fn json(body: &Value) -> Self {
        let headers = "content-type: application/json\r\n".to_owned();
        Self { status: 200, headers, body: body.to_string() }
    }

    /// A response without a body.
    pub(crate) fn empty(status: u16) -> Self {
        Self { status, headers: String::new(), body: String::new() }
    }

    /// An event stream that ends after these events.
    pub(crate) fn events(body: &str) -> Self {
        let headers = "content-type: text/event-stream\r\n".to_owned();
        Self { status: 200, headers, body: body.to_owned() }
    }

    /// Sets the status.
    pub(crate) fn status(self, status: u16) -> Self {
        Self { status, ..self }
    }

    /// Adds a header.
    pub(crate) fn header(mut self, name: &str, value: &str) -> Self {
        self.headers.push_str(&format!("{name}: {value}\r\n"));
        self
    }
}

/// A mock server that selects responses by path and query. Several responses for one path are served in order, and the
/// last one repeats.
pub(crate) struct Server {
    url: String,
    requests: Arc<Mutex<Vec<String>>>,
}

impl Server {
    pub(crate) fn start(responses: Vec<(String, Canned)>) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let requests = Arc::new(Mutex::new(Vec::new()));
        let seen = Arc::clone(&requests);
        let mut responses = responses;
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                serve(&stream, &mut responses, &seen);
            }
        });
        Self { url, requests }
    }

    /// Returns the server's URL.
    pub(crate) fn url(&self) -> &str {
        &self.url
    }

    /// Runs a command against this server.
    pub(crate) fn run(&self, arguments: &[&str]) -> Run {
        bellwether(&[arguments, &["--server", &self.url]].concat())
    }

    /// Starts a command that runs until it is stopped.
    pub(crate) fn spawn(&self, arguments: &[&str]) -> Running {
        let mut child = command(arguments)
            .args(["--server", &self.url])
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        let (sender, lines) = mpsc::channel();
        let stdout = BufReader::new(child.stdout.take().unwrap());
        std::thread::spawn(move || {
            for line in stdout.lines().map_while(Result::ok) {
                if sender.send(line).is_err() {
                    break;
                }
            }
        });
        Running { child, lines }
    }

    /// Returns the requests received so far, each with head and body.
    pub(crate) fn requests(&self) -> Vec<String> {
        self.requests.lock().unwrap().clone()
    }
}

/// A running command.
pub(crate) struct Running {
    child: Child,
    lines: mpsc::Receiver<String>,
}

impl Running {
    /// Reads the next lines of standard output.
    pub(crate) fn lines(&mut self, count: usize) -> Vec<String> {
        let limit = Duration::from_secs(20);
        (0..count).map(|_| self.lines.recv_timeout(limit).expect("a line in time")).collect()
    }

    /// Kills the command and returns its standard error.
    pub(crate) fn stop(mut self) -> String {
        self.child.kill().unwrap();
        let mut stderr = String::new();
        self.child.stderr.take().unwrap().read_to_string(&mut stderr).unwrap();
        self.child.wait().unwrap();
        stderr
    }
}

fn serve(stream: &TcpStream, responses: &mut Vec<(String, Canned)>, seen: &Mutex<Vec<String>>) {
    let mut input = BufReader::new(stream);
    let (mut head, mut length) = (String::new(), 0);
    loop {
        let mut line = String::new();
        if input.read_line(&mut line).unwrap_or(0) == 0 {
            return;
        }
        if let Some(value) = line.to_lowercase().strip_prefix("content-length:") {
            length = value.trim().parse().unwrap();
        }
        head.push_str(&line);
        if line == "\r\n" {
            break;
        }
    }
    let mut body = vec![0; length];
    input.read_exact(&mut body).unwrap();
    let path = head.split_whitespace().nth(1).unwrap_or_default().to_owned();
    seen.lock().unwrap().push(head + &String::from_utf8_lossy(&body));
    let response = next_response(&path, responses);
    let Canned { status, headers, body } = response;
    let length = body.len();
    // The client may have disconnected already; the tests assert on its behaviour.
    let _ = (&*stream).write_all(
        format!("HTTP/1.1 {status} X\r\nconnection: close\r\ncontent-length: {length}\r\n{headers}\r\n{body}")
            .as_bytes(),
    );
}

fn next_response(path: &str, responses: &mut Vec<(String, Canned)>) -> Canned {
    let matching: Vec<usize> = (0..responses.len()).filter(|n| responses[*n].0 == path).collect();
    match matching[..] {
        [] => {
            Canned::json(&serde_json::json!({"detail": format!("no canned response for {path}")}))
                .status(500)
        }
        [only] => responses[only].1.clone(),
        [first, ..] => responses.remove(first).1,
    }
}

//! Retries a write whose outcome is unknown, reusing its idempotency key, and checks whether the cluster supports such
//! keys.

use std::hash::{BuildHasher, RandomState};
use std::time::{Duration, Instant};

use strowger_api::{IDEMPOTENCY_WINDOW_HEADER, ops};

use super::{AttemptError, Client};
use crate::endpoint::Endpoint;
use crate::error::Failure;
use crate::limits;

/// The result of one attempt: the HTTP status and response body.
type Outcome = Result<(u16, String), AttemptError>;

/// Generates a 128-bit idempotency key. The randomness comes from `RandomState`, which the operating system seeds.
pub(super) fn new_key() -> String {
    let random = RandomState::new();
    format!("{:016x}{:016x}", random.hash_one(0), random.hash_one(1))
}

impl Client {
    /// Resends to each node in turn, starting after `failed`. `None` if that is unsafe or yields no definite response.
    pub(super) fn retry(
        &self,
        failed: usize,
        started: Instant,
        send: &dyn Fn(&Endpoint) -> Outcome,
    ) -> Option<(Endpoint, u16, String)> {
        let (nodes, deadline) = (self.nodes(), Instant::now() + limits::RETRY_PERIOD);
        let mut unreachable = 0;
        for (index, endpoint) in nodes.iter().enumerate().cycle().skip(failed + 1) {
            if unreachable == nodes.len() || Instant::now() >= deadline {
                break;
            }
            std::thread::sleep(limits::RETRY_PAUSE);
            match self.idempotency_window(endpoint) {
                None => unreachable += 1,
                // The cluster may have forgotten the key, so a retry could repeat the write.
                Some(window) if window < started.elapsed() => break,
                Some(_) => match send(endpoint) {
                    Ok((429 | 503 | 504, _)) | Err(_) => unreachable = 0,
                    Ok((status, text)) => {
                        self.attach(index);
                        return Some((endpoint.clone(), status, text));
                    }
                },
            }
        }
        None
    }

    /// Fails unless feature level 3 is active, because an older node would silently ignore `options`. The level is
    /// detected from the idempotency window header, which was added in level 3 and is visible to every role.
    pub(crate) fn require_level_3(&self, options: &str) -> Result<(), Failure> {
        let path = ops::node_addresses::OPERATION.path;
        let window = self.download_with_header(path, &mut std::io::sink(), IDEMPOTENCY_WINDOW_HEADER)?;
        if window.is_some() {
            return Ok(());
        }
        let what = format!("{options} require feature level 3, which is not active yet");
        Err(Failure::refused("SW0604", &what, "upgrade all nodes first"))
    }

    /// How long the cluster retains idempotency keys; zero before feature level 3. `None` if the node is unavailable.
    fn idempotency_window(&self, endpoint: &Endpoint) -> Option<Duration> {
        let mut request = self.agent.get(&endpoint.url(ops::node_addresses::OPERATION.path));
        if let Some(token) = &self.access.token {
            request = request.header("Authorization", token.header());
        }
        let request = request.config().timeout_global(Some(limits::RETRY_PROBE_TIMEOUT)).build();
        let response = request.call().ok().filter(|response| !response.status().is_server_error())?;
        let ms = response.headers().get(IDEMPOTENCY_WINDOW_HEADER).and_then(|value| value.to_str().ok()?.parse().ok());
        Some(Duration::from_millis(ms.unwrap_or(0)))
    }
}

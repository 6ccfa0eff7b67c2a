//! Middleware in front of all routes, so that no response is built from incomplete data.

use std::io;
use std::sync::Arc;

use axum::body::{Body, Bytes, HttpBody};
use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::Response;
use futures_util::{StreamExt, stream};
use strowger_api::ops;
use strowger_service::cluster::availability::catch_read_error;
use strowger_service::error::ApiError;
use strowger_service::{NodeContext, commit};
use tokio::sync::mpsc;
use tokio::task::JoinError;
use tokio_util::sync::CancellationToken;

/// Returns 503 while this node is fenced or catching up, even if it enters that state in the middle of a read.
pub async fn gate(State(context): State<Arc<NodeContext>>, request: Request, next: Next) -> Result<Response, ApiError> {
    let path = request.uri().path();
    if path == ops::metrics::OPERATION.path || path.starts_with("/health/") {
        return Ok(next.run(request).await);
    }
    context.cluster.wait_started().await;
    let guard = context.cluster.read_guard();
    context.check_available()?;
    if request.method().is_safe() {
        let response = context.while_available(next.run(request)).await?;
        return Ok(response.map(|body| guarded(body, guard)));
    }
    match catch_read_error(next.run(request)).await {
        Ok(response) if response.status().is_success() => Ok(response),
        // This write may have been committed, so report an unknown outcome: a 503 would make the client retry it.
        _ if guard.is_cancelled() => Err(commit::outcome_unknown()),
        result => result,
    }
}

/// Aborts a streamed body once `guard` is cancelled, so that the client cannot mistake it for complete.
fn guarded(body: Body, guard: CancellationToken) -> Body {
    if HttpBody::size_hint(&body).exact().is_some() {
        return body;
    }
    Body::from_stream(stream::try_unfold((body.into_data_stream(), guard), |(mut chunks, guard)| async move {
        let chunk = chunks.next().await.transpose().map_err(io::Error::other)?;
        if guard.is_cancelled() {
            return Err(io::Error::other("the node became unavailable"));
        }
        Ok(chunk.map(|chunk| (chunk, (chunks, guard))))
    }))
}

/// A body streamed from the chunks that `producer` sends. It is aborted if the producer unwinds, e.g. after a failed
/// read.
pub fn streamed(
    mut chunks: mpsc::Receiver<io::Result<Bytes>>,
    producer: impl Future<Output = Result<(), JoinError>> + Send + 'static,
) -> Body {
    let failure =
        stream::once(producer).filter_map(|result| async move { result.err().map(|error| Err(error.into())) });
    Body::from_stream(stream::poll_fn(move |cx| chunks.poll_recv(cx)).chain(failure))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn truncated_stream_ends_with_an_error() {
        for (fences, unwinds) in [(false, false), (true, false), (false, true)] {
            let ((sender, chunks), guard) = (mpsc::channel(1), CancellationToken::new());
            let fence = guard.clone();
            let producer = tokio::spawn(async move {
                sender.send(Ok(Bytes::from("page"))).await.expect("sent");
                if fences {
                    fence.cancel();
                }
                assert!(!unwinds);
            });
            let result = axum::body::to_bytes(guarded(streamed(chunks, producer), guard), 64).await;
            assert_eq!(result.is_err(), fences || unwinds);
        }
    }
}

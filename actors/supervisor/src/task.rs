//! Type-erased counterparts of tokio's spawn functions, for tasks that are not restarted.
//!
//! Tokio instantiates its whole task harness, some 30 kB of unoptimised code, for each type that it spawns. Boxing the
//! work first costs one allocation, and leaves one instance.

use std::any::Any;
use std::marker::PhantomData;
use std::pin::Pin;
use std::task::{Context, Poll};

use futures_util::future::BoxFuture;
use tokio::task::{JoinError, JoinHandle};

type Output = Box<dyn Any + Send>;

/// Like [`tokio::spawn`].
pub fn spawn<T: Send + 'static>(future: impl Future<Output = T> + Send + 'static) -> JoinHandle<T> {
    tokio::spawn(Box::pin(future) as BoxFuture<'static, T>)
}

/// Like [`tokio::task::spawn_blocking`].
pub fn spawn_blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> BlockingTask<T> {
    BlockingTask { handle: spawn_erased(Box::new(move || Box::new(work()))), output: PhantomData }
}

fn spawn_erased(work: Box<dyn FnOnce() -> Output + Send>) -> JoinHandle<Output> {
    tokio::task::spawn_blocking(work)
}

/// Resolves to the result of [`spawn_blocking`]. Dropping it detaches the task.
#[derive(Debug)]
pub struct BlockingTask<T> {
    handle: JoinHandle<Output>,
    output: PhantomData<fn() -> T>,
}

impl<T: 'static> Future for BlockingTask<T> {
    type Output = Result<T, JoinError>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        match Pin::new(&mut self.handle).poll(context) {
            Poll::Ready(Ok(output)) => match output.downcast() {
                Ok(value) => Poll::Ready(Ok(*value)),
                Err(_) => unreachable!("`spawn_blocking` boxed a `T`"),
            },
            Poll::Ready(Err(error)) => Poll::Ready(Err(error)),
            Poll::Pending => Poll::Pending,
        }
    }
}

//! Binds handlers to their declarations in [`strowger_api::ops`]. A handler compiles only if it extracts the declared
//! path parameters, queries and body, in this order, and returns the declared type or a raw `Response`.

use std::pin::Pin;

use axum::Json;
use axum::extract::{ConnectInfo, Path, Query, Request};
use axum::handler::Handler;
use axum::http::{HeaderMap, Method, Uri};
use axum::response::Response;
use axum::routing::{MethodFilter, MethodRouter};
use strowger_api::ops::Grant::{All, No};
use strowger_api::ops::{Access, FileBody, Operation};
use strowger_service::error::Body;
use strowger_service::reader::{ApiState, Bypass, Reader, Unscoped};

pub type Route = (&'static Operation, MethodRouter<ApiState>);

/// Defines the `routes()` function of an API module. `as unchecked` skips the signature check, for handlers with an
/// opaque response or their own body parser.
macro_rules! routes {
    ($($id:ident => $handler:path $(as $unchecked:ident)?,)+) => {
        pub(super) fn routes() -> Vec<super::handler_binding::Route> {
            vec![$({
                routes!(@check $id $handler, $($unchecked)?);
                let operation = strowger_api::ops::$id::OPERATION;
                super::handler_binding::route(operation, |request, state| axum::handler::Handler::call($handler, request, state))
            }),+]
        }
    };
    (@check $id:ident $handler:path, unchecked) => {};
    (@check $id:ident $handler:path,) => {
        const _: () = super::handler_binding::check::<strowger_api::ops::$id::Inputs, strowger_api::ops::$id::Output, _>(&$handler, strowger_api::ops::$id::OPERATION);
    };
}

/// A type-erased handler, including its extractors. All handlers share this type, so axum's routing layers are
/// instantiated only once.
type ErasedHandler = fn(Request, ApiState) -> Pin<Box<dyn Future<Output = Response> + Send>>;

#[derive(Clone)]
struct Erased(ErasedHandler);

impl Handler<Self, ApiState> for Erased {
    type Future = Pin<Box<dyn Future<Output = Response> + Send>>;

    fn call(self, request: Request, state: ApiState) -> Self::Future {
        (self.0)(request, state)
    }
}

pub fn route(operation: &'static Operation, handler: ErasedHandler) -> Route {
    let method = operation.method.parse::<Method>().ok();
    let filter: MethodFilter =
        method.and_then(|method| method.try_into().ok()).expect("operations declare standard methods");
    (operation, axum::routing::on(filter, Erased(handler)))
}

pub const fn check<I, O, Args: Arguments>(
    _: &impl Signature<Args, Inputs = I, Output: Responds<O>>,
    operation: &Operation,
) {
    assert!(
        !Args::IS_UNSCOPED || matches!(operation.access, Access::Roles([All | No, All | No, No])),
        "the operation is granted to scoped principals: extract a `Reader`"
    );
}

/// A handler's extractors.
pub trait Arguments {
    const IS_UNSCOPED: bool;
}

/// The declared inputs that a handler extracts, and what it returns.
pub trait Signature<Args> {
    type Inputs;
    type Output;
}

macro_rules! signatures {
    (@inputs) => { () };
    (@inputs $first:ident $($rest:ident)*) => { <$first as Extracts>::Before<signatures!(@inputs $($rest)*)> };
    ($(($($arg:ident)*))+) => {$(
        impl<H: Fn($($arg),*) -> R, R: Future, $($arg: Extracts),*> Signature<($($arg,)*)> for H {
            type Inputs = signatures!(@inputs $($arg)*);
            type Output = R::Output;
        }

        impl<$($arg: Extracts),*> Arguments for ($($arg,)*) {
            const IS_UNSCOPED: bool = false $(|| $arg::IS_UNSCOPED)*;
        }
    )+};
}

signatures! { () (A) (A B) (A B C) (A B C D) (A B C D E) }

/// An axum extractor. `Before<Rest>` is the type-level list of declared inputs that it reads, followed by `Rest`, the
/// inputs of the handler's later arguments.
pub trait Extracts {
    type Before<Rest>;
    const IS_UNSCOPED: bool = false;
}

impl Extracts for Unscoped {
    type Before<Rest> = Rest;
    const IS_UNSCOPED: bool = true;
}

macro_rules! extractors {
    ($([$($generic:ident),*] $extractor:ty => $inputs:ty,)+) => {$(
        impl<$($generic),*> Extracts for $extractor {
            type Before<Rest> = $inputs;
        }
    )+};
}

extractors! {
    [] Path<String> => (String, Rest),
    [A, B] Path<(A, B)> => (A, (B, Rest)),
    [T] Query<T> => (T, Rest),
    [T] Body<T> => (T, Rest),
    [T] Json<T> => (T, Rest),
    [] axum::body::Body => (FileBody, Rest),
    [] Reader => Rest,
    [] Bypass => Rest,
    [T] ConnectInfo<T> => Rest,
    [] HeaderMap => Rest,
    [] axum::extract::WebSocketUpgrade => Rest,
    [] Uri => Rest,
    [] Request => Rest,
}

/// A return type whose successful response is a `T`.
pub trait Responds<T> {}

impl<T> Responds<T> for Json<T> {}
impl<T, Parts> Responds<T> for (Parts, Json<T>) {}
impl<T, R: Responds<T>, E> Responds<T> for Result<R, E> {}
impl<T> Responds<T> for Response {}
impl Responds<FileBody> for String {}

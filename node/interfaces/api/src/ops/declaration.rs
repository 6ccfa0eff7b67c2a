//! The metadata of an operation, and the macro that declares it.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use utoipa::openapi::path::{Parameter, ParameterIn};
use utoipa::openapi::{RefOr, Schema};
use utoipa::{IntoParams, ToSchema};

/// An operation of the API.
#[derive(Clone, Copy, Debug)]
pub struct Operation {
    /// The name in the audit trail, which is that of the CLI verb if there is one.
    pub name: &'static str,
    /// The HTTP method.
    pub method: &'static str,
    /// The path, with parameters in braces.
    pub path: &'static str,
    /// The `type` of one of the [`COMMANDS`](super::COMMANDS).
    pub command: Option<&'static str>,
    /// Who may use it.
    pub access: Access,
    /// Its body limit and timeout.
    pub class: Class,
    /// Exceptions to the general rules.
    pub flags: &'static [Flag],
    /// The lines of its doc comment.
    pub doc: &'static [&'static str],
    /// The name, schema and description of each path parameter.
    pub parameters: &'static [(&'static str, SchemaFn, &'static str)],
    /// The query parameters.
    pub query: &'static [QueryFn],
    /// The request body.
    pub body: Content,
    /// The body of a successful response.
    pub response: Content,
    /// The error statuses that OpenAPI lists.
    pub errors: &'static [u16],
    /// How the console presents it, where the defaults do not fit.
    pub hints: &'static [Hint],
}

impl Operation {
    /// Its unique id: the `type` of a command, or else `METHOD PATH`.
    pub fn id(&self) -> String {
        self.command.map_or_else(|| format!("{} {}", self.method, self.path), str::to_owned)
    }
}

/// Overrides what the console derives from a declaration. Field names are separated by spaces.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Hint {
    /// The label. Defaults to the last path segment for a list, and otherwise to the name.
    Title(&'static str),
    /// Additional search keywords.
    Aliases(&'static str),
    /// The columns of a list, or the leading fields of a form.
    Fields(&'static str),
    /// The fields that identify a row. Defaults to `id`, `cursor`, `name` or the first column.
    Key(&'static str),
    /// The field with the rows, for a response that is neither an array nor a `…Page`.
    Rows(&'static str),
    /// A row's path, with its fields in braces; operations below it act on the row. Defaults to `PATH/{KEY}`.
    Item(&'static str),
    /// The input by which other operations refer to a row. Defaults to `agent` for `agent list`.
    Noun(&'static str),
    /// The code of the alarm that names faulty rows.
    Alarm(&'static str),
    /// The response field with a credential, which stays on screen until dismissed.
    Secret(&'static str),
    /// Needs confirmation, as every `DELETE` and command does.
    Destructive,
    /// Not offered: it uploads a file, duplicates another operation, or serves a particular client.
    Hidden,
}

/// Who may use an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access {
    /// Anyone, without a token.
    Public,
    /// Administrators, and supervisors, readers and agents with these grants.
    Roles([Grant; 3]),
    /// Each of the [`COMMANDS`](super::COMMANDS) has its own grants.
    PerCommand,
}

/// The extent to which a role may use an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Grant {
    /// Denied.
    No,
    /// Allowed regardless of the token's scope.
    Yes,
    /// Unscoped tokens only: not those limited to queues or to a client.
    All,
    /// Allowed within the token's queue or client scope, if it has one.
    Queues,
    /// As [`Grant::Queues`], but denied to client-scoped tokens.
    Internal,
    /// Client-scoped tokens only, for that client's data.
    Client,
    /// Unscoped tokens for everything, and client-scoped ones for their client.
    OrClient,
    /// Only a client's administrator, for that client.
    ClientAdmin,
    /// For the agent's own state, calls and customer.
    Own,
}

impl Grant {
    /// The label in the documentation.
    pub fn label(self) -> &'static str {
        match self {
            Self::No => "–",
            Self::Yes => "yes",
            Self::All => "all",
            Self::Queues => "queues",
            Self::Internal => "internal",
            Self::Client => "client",
            Self::OrClient => "all or client",
            Self::ClientAdmin => "client admin",
            Self::Own => "own",
        }
    }
}

/// Selects an operation's body limit, timeout and other middleware.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Class {
    /// A small body and the request timeout.
    Standard,
    /// The body may contain a conversation's message.
    Message,
    /// The body may contain a table or an announcement.
    Import,
    /// The body may contain a site configuration with its files.
    Upload,
    /// Streams and long reads, without a timeout.
    Untimed,
    /// As `Standard`, but the response is neither cached nor masked.
    Account,
    /// As `Account`, for [`Access::Public`].
    Login,
    /// A health probe, for [`Access::Public`]: load balancers send no token.
    Probe,
}

/// An exception to the general rules.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Flag {
    /// A write that is accepted while disks are full: repairs, logins, opt-outs, and finishing work in progress.
    Essential,
    /// The query applies only to a CSV body; a JSON body has the same options as fields.
    CsvQuery,
    /// No OpenAPI entry is derived.
    Unlisted,
    /// The role `user` may use it for its own extension. That role is denied everything else.
    Portal,
    /// Not a `GET`, but safe to repeat, so it ignores `Idempotency-Key`.
    Repeatable,
    /// Shows the state of the cluster, so a node without quorum still serves it to the cluster's admin token.
    Status,
}

/// The body of a request or response.
#[derive(Clone, Copy, Debug)]
pub enum Content {
    /// None, or JSON without a schema.
    Unspecified,
    /// A JSON value.
    Json(SchemaFn),
    /// A JSON array of such values.
    List(SchemaFn),
    /// A file: its media type, which is empty if the query selects it, and a description.
    File(&'static str, &'static str),
}

/// The type of a body that is not JSON.
#[derive(Debug)]
pub enum FileBody {}

/// A JSON object with arbitrary keys.
pub type JsonObject = BTreeMap<String, Value>;
/// Named OpenAPI schemas.
pub type Components = Vec<(String, RefOr<Schema>)>;
/// Returns a type's schema, and adds the components that it refers to.
pub type SchemaFn = fn(&mut Components) -> Value;
/// Returns the parameters of a query type.
pub type QueryFn = fn() -> Vec<Parameter>;

pub(super) fn schema_of<T: ToSchema>(components: &mut Components) -> Value {
    T::schemas(components);
    register(&T::name(), T::schema(), components)
}

fn register(name: &str, schema: RefOr<Schema>, components: &mut Components) -> Value {
    if matches!(name, "String" | "u64") {
        return json!(schema);
    }
    components.push((name.to_owned(), schema));
    json!({"$ref": format!("#/components/schemas/{name}")})
}

pub(super) fn parameters_of<T: IntoParams>() -> Vec<Parameter> {
    T::into_params(|| Some(ParameterIn::Query))
}

/// Each entry yields a function that builds the client's request, and a module of the same name for the server.
macro_rules! operations {
    ($(
        $(#[doc = $doc:literal])+
        $id:ident($($param:ident $(: $param_type:ident)? $(= $param_doc:literal)?),*):
        $method:ident $path:literal $(query($($query:ident),+))? $(body($body:tt))? -> $response:tt,
        $name:literal $access:tt, $class:ident $(+ $flag:ident)* $(, errors [$($error:literal),+])?
        $(, ui [$($hint:ident $(($hint_text:literal))?),+])?;
    )+) => {
        pub(super) const DECLARED: &[&super::Operation] = &[$($id::OPERATION),+];
        $(
            $(#[doc = $doc])+
            pub fn $id($($param: &str),*) -> super::Request<$id::Output, operations!(@type $($body)?)> {
                let path = format_args!($path $(, $param = super::percent_encode($param))*).to_string();
                super::Request::new(stringify!($method), path, const { $id::OPERATION.query })
            }

            #[doc = concat!("`", stringify!($method), " ", $path, "`")]
            pub mod $id {
                #[allow(unused_imports, reason = "not every operation names a type")]
                use super::*;
                use $crate::ops::declaration as decl;

                /// The path parameters, queries and body that the handler extracts, as nested pairs.
                pub type Inputs = operations!(@pairs
                    $(operations!(@param $($param_type)?),)* $($($query,)+)? $(operations!(@type $body),)?);
                /// The body of a successful response.
                pub type Output = operations!(@type $response);
                /// The declaration.
                pub const OPERATION: &decl::Operation = &decl::Operation {
                    name: $name,
                    method: stringify!($method),
                    path: $path,
                    command: None,
                    access: operations!(@access $access),
                    class: decl::Class::$class,
                    flags: &[$(decl::Flag::$flag),*],
                    doc: &[$($doc),+],
                    parameters: &[$((
                        stringify!($param),
                        decl::schema_of::<operations!(@param $($param_type)?)> as decl::SchemaFn,
                        concat!($($param_doc)?),
                    )),*],
                    query: &[$($(decl::parameters_of::<$query>),+)?],
                    body: operations!(@content $($body)?),
                    response: operations!(@content $response),
                    errors: &[$($($error),+)?],
                    hints: &[$($(decl::Hint::$hint $(($hint_text))?),+)?],
                };
            }
        )+
    };
    (@access [$($grant:ident),+]) => { decl::Access::Roles([$(decl::Grant::$grant),+]) };
    (@access $access:ident) => { decl::Access::$access };
    (@param) => { String };
    (@param $type:ident) => { $type };
    (@pairs) => { () };
    (@pairs $first:ty, $($rest:ty,)*) => { ($first, operations!(@pairs $($rest,)*)) };
    (@type) => { () };
    (@type _) => { serde_json::Value };
    (@type FileBody) => { $crate::ops::FileBody };
    (@type ($($file:literal),+)) => { $crate::ops::FileBody };
    (@type [$type:ident]) => { Vec<$type> };
    (@type $type:ident) => { $type };
    (@content $(_)?) => { decl::Content::Unspecified };
    (@content FileBody) => { decl::Content::File("application/octet-stream", "") };
    (@content JsonObject) => { decl::Content::Json(|_| serde_json::json!({"type": "object"})) };
    (@content ($media:literal $(, $doc:literal)?)) => { decl::Content::File($media, concat!($($doc)?)) };
    (@content [$type:ident]) => { decl::Content::List(decl::schema_of::<$type>) };
    (@content $type:ident) => { decl::Content::Json(decl::schema_of::<$type>) };
}

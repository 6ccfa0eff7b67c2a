//! The reporting tables, and the projection of replicated rows to them.

mod declaration;
mod value;

pub use self::declaration::{Column, Index, Scope, Sensitivity, TableDecl, Type};
pub use self::value::{Value, format_time};

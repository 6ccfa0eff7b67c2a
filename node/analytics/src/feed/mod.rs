//! The change feed.

mod projection;

pub use projection::{
    ColumnSchema, ColumnType, Index, Input, OutputRow, Projection, Source, TableSchema, Value,
};

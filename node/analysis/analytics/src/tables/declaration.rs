//! Reporting table declarations. The SQLite and PostgreSQL DDL, the scoped views and the reference page are all
//! generated from them.

use strowger_model::ports::Table;

#[derive(Debug)]
pub struct TableDecl {
    /// Its SQL name.
    pub name: &'static str,
    /// The table description, in Markdown.
    pub doc: &'static str,
    /// The replicated tables that project to it.
    pub sources: &'static [Table],
    /// The row-level access rule.
    pub scope: Scope,
    /// Its secondary indexes. None is unique, since the feed replaces source rows in any order.
    pub indexes: &'static [Index],
    /// Its columns, all nullable.
    pub columns: &'static [Column],
}

#[derive(Debug)]
pub struct Column {
    /// Its SQL name.
    pub name: &'static str,
    pub kind: Type,
    /// The class of personal data, which is hidden from restricted viewers.
    pub sensitivity: Sensitivity,
    /// Its meaning, in Markdown.
    pub doc: &'static str,
}

/// A secondary index.
#[derive(Debug)]
pub struct Index {
    pub columns: &'static [&'static str],
    /// Omits rows whose first column is NULL.
    pub is_sparse: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Type {
    Text,
    /// A 64-bit integer.
    Integer,
    Real,
    Boolean,
    /// An instant.
    Time,
    Date,
    /// A JSON object or array.
    Json,
}

/// The personal data in a column.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sensitivity {
    /// No customer or caller data.
    Plain,
    /// A phone number or address.
    Number,
    /// A customer's name.
    Name,
    /// A customer's ID.
    Customer,
    /// Free text or custom fields, which may hold any of these.
    Content,
}

/// A table's row-level access rule, and the columns that it reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    /// A call or conversation: `_id`, `client`, and the comma-separated `_agents`, `_queues` and `_routed_queues`.
    Contact,
    /// The part of a contact that counts for a single queue: the same columns, plus `queue` and `agent`.
    QueuePart,
    /// A call segment. It is scoped by its own `queue` if it has one, and otherwise like its call.
    Segment,
    /// A quality score: `_id`, `client`, `queue` and `agent`.
    Score,
    /// A campaign's history: `_id` and `campaign`.
    Campaign,
    /// A case: `_id`, `client`, `queue` and `owner`.
    Case,
    /// A customer or record: `client` and `customer_id`.
    Customer,
    /// An agent's time: `agent`, `started_at` and `ended_at`.
    AgentTime,
    /// A configured agent: `agent`.
    Agent,
    /// A configured queue: `queue`.
    Queue,
    /// Visible only to viewers without a scope restriction.
    Unscoped,
}

impl TableDecl {
    pub fn position(&self, column: &str) -> Option<usize> {
        self.columns.iter().position(|candidate| candidate.name == column)
    }
}

impl Column {
    pub fn is_internal(&self) -> bool {
        self.name.starts_with('_')
    }
}

impl Index {
    /// An index of all rows.
    pub const fn on(columns: &'static [&'static str]) -> Self {
        Self { columns, is_sparse: false }
    }

    /// An index of the rows whose first column is set.
    pub const fn sparse(columns: &'static [&'static str]) -> Self {
        Self { columns, is_sparse: true }
    }
}

impl Type {
    pub fn sqlite(self) -> &'static str {
        match self {
            Self::Text | Self::Time | Self::Date | Self::Json => "TEXT",
            Self::Integer | Self::Boolean => "INTEGER",
            Self::Real => "REAL",
        }
    }

    pub fn postgres(self) -> &'static str {
        match self {
            Self::Text => "text",
            Self::Integer => "bigint",
            // Unlike `double precision`, it works with `round(x, 1)`.
            Self::Real => "numeric",
            Self::Boolean => "boolean",
            Self::Time => "timestamptz",
            Self::Date => "date",
            Self::Json => "jsonb",
        }
    }
}

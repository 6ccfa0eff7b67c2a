//! Declares a table together with the function that builds its rows, so that columns and values cannot drift apart.

/// A column is `name: Type [as Sensitivity] = value`. Doc comments become the reference page.
macro_rules! table {
    (
        $(#[doc = $doc:literal])+
        $table:ident $name:literal from [$($source:ident),+], $scope:ident, [$($index:ident $indexed:tt),*];
        fn $build:ident($($parameter:tt)*) {
            $($(#[doc = $meaning:literal])* $column:ident: $kind:ident $(as $sensitivity:ident)? = $value:expr,)+
        }
    ) => {
        pub(super) static $table: super::TableDecl = super::TableDecl {
            name: $name,
            doc: concat!($($doc),+).trim_ascii(),
            sources: &[$(strowger_model::ports::Table::$source),+],
            scope: super::Scope::$scope,
            indexes: &[$(super::Index::$index(&$indexed)),*],
            columns: &[$(super::Column {
                name: stringify!($column),
                kind: super::Type::$kind,
                sensitivity: table!(@sensitivity $($sensitivity)? Plain),
                doc: concat!($($meaning),*).trim_ascii(),
            }),+],
        };

        pub(super) fn $build($($parameter)*) -> super::Row {
            super::Row {
                table: &$table,
                values: vec![$(super::value::ToValue::to_value(&$value)),+],
            }
        }
    };
    (@sensitivity $chosen:ident $($default:ident)?) => { super::Sensitivity::$chosen };
}

/// Like `table!`, but appends the scope columns of a call or conversation. The row function must take that contact as
/// its first parameter.
macro_rules! contact_table {
    (
        $(#[doc = $doc:literal])+
        $table:ident $name:literal from $sources:tt, $scope:ident, $indexes:tt;
        fn $build:ident($contact:ident: $($parameter:tt)*) { $($column:tt)+ }
    ) => {
        table! {
            $(#[doc = $doc])+
            $table $name from $sources, $scope, $indexes;
            fn $build($contact: $($parameter)*) {
                $($column)+
                /// The client that is billed.
                client: Text = $contact.attribution.client,
                _id: Integer = $contact.serial,
                _agents: Text = super::contacts::joined_agents($contact.attribution.agents()),
                _queues: Text = super::contacts::joined_queues($contact.attribution.queues()),
                _routed_queues: Text = super::contacts::joined_queues($contact.attribution.routed_queues()),
            }
        }
    };
}

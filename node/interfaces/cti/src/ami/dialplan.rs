//! The dialplan that a session's events appear to come from. FreePBX connectors distinguish an extension dial from a
//! trunk dial by the caller's `Context`.

use super::channel::Channel;

/// The `Username` suffix that selects FreePBX contexts.
pub(super) const FREEPBX_SUFFIX: &str = "+freepbx";

#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Dialplan {
    /// A channel stays in the context of its endpoint.
    #[default]
    Plain,
    FreePbx,
}

impl Dialplan {
    pub(super) fn for_user(name: &str) -> Self {
        match name.ends_with(FREEPBX_SUFFIX) {
            true => Self::FreePbx,
            false => Self::Plain,
        }
    }

    /// The calling side of DialBegin, DialState and DialEnd.
    pub(super) fn caller<'c>(self, caller: Option<Channel<'c>>, dialled: Channel<'c>) -> Option<Channel<'c>> {
        if self == Self::Plain {
            return caller;
        }
        let context = match dialled.is_internal() {
            true => "macro-dial-one",
            false => "macro-dialout-trunk",
        };
        // FreePBX originates calls through a Local channel. If there is no calling channel, report the dialled channel
        // in its place.
        Some(Channel { dial_context: Some(context), ..caller.unwrap_or(dialled) })
    }
}

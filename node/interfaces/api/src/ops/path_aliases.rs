//! Standard names for released paths. An operation stays declared under its deprecated path, which nodes of every
//! version serve, so our own clients keep working during an upgrade.

/// Each deprecated path with its successor. Both have the same parameters.
#[rustfmt::skip]
pub const RENAMED: &[(&str, &str)] = &[
    ("/v1/board", "/v1/dashboard"),
    ("/v1/calls/{id}/sentence", "/v1/calls/{id}/summary"),
    ("/v1/calls/{id}/why", "/v1/calls/{id}/routing-decisions"),
    ("/v1/campaigns/{name}/try", "/v1/campaigns/{name}/preview"),
    ("/v1/card", "/v1/crm-lookup"),
    ("/v1/cases/kinds", "/v1/case-types"),
    ("/v1/copies", "/v1/crm-syncs"),
    ("/v1/copies/{name}/run", "/v1/crm-syncs/{name}/run"),
    ("/v1/figures", "/v1/statistics"),
    ("/v1/figures/file", "/v1/statistics/export"),
    ("/v1/figures/intervals", "/v1/statistics/intervals"),
    ("/v1/import-runs/{id}/spared", "/v1/import-runs/{id}/skipped"),
    ("/v1/kinds", "/v1/record-types"),
    ("/v1/look-up", "/v1/lookup"),
    ("/v1/messages/{id}", "/v1/voicemails/{id}"),
    ("/v1/messages/{id}/forward", "/v1/voicemails/{id}/forward"),
    ("/v1/messages/{id}/keep", "/v1/voicemails/{id}/keep"),
    ("/v1/messages/{id}/play", "/v1/voicemails/{id}/play"),
    ("/v1/messages/{id}/sound", "/v1/voicemails/{id}/audio"),
    ("/v1/recordings/{id}/sound", "/v1/recordings/{id}/audio"),
    ("/v1/say", "/v1/tts"),
    ("/v1/segments/try", "/v1/segments/preview"),
    ("/v1/steps", "/v1/sales-funnel"),
    ("/v1/unreached", "/v1/abandoned-callers"),
    ("/v1/unwritten", "/v1/crm-write-backs"),
];

impl super::Operation {
    /// The path to document: the successor of a deprecated one.
    pub fn standard_path(&self) -> &'static str {
        let renamed = RENAMED.iter().find(|(old, _)| *old == self.path);
        renamed.map_or(self.path, |(_, new)| *new)
    }
}

//! The `[privacy]` section: number masking per role.

use strowger_model::site::Privacy;
use strowger_platform::operator_error::OperatorError;
use strowger_platform::toml_reader::Section;

use super::keys::SiteKey;
use super::read::SiteReader;

type PrivacyKey = SiteKey<Privacy>;

pub(super) const PRIVACY: &[PrivacyKey] = &[
    PrivacyKey::enumeration(
        "supervisor",
        "\"full\"",
        "what supervisors see of external parties: `full`, `last 4` (last four digits) or `none` \
         (no numbers or names)",
        |privacy| &mut privacy.supervisor,
    )
    .since(1),
    PrivacyKey::enumeration(
        "agent",
        "\"full\"",
        "number masking for agents, on screen and on their phones for queue calls",
        |privacy| &mut privacy.agent,
    )
    .since(1),
    PrivacyKey::enumeration(
        "reader",
        "\"last 4\"",
        "number masking for the reader role, such as wallboards and reports",
        |privacy| &mut privacy.reader,
    )
    .since(1),
];

impl SiteReader<'_> {
    pub(super) fn privacy(&mut self, mut section: Section<'_, '_>) -> Result<(), OperatorError> {
        self.parsed.site.privacy = self.read_keys(&[PRIVACY], &mut section)?;
        Ok(())
    }
}

//! Operations for fax.

use serde::Deserialize;
use utoipa::IntoParams;

use crate::*;

operations! {
    /// Lists the fax lines of the token's queues.
    fax_lines(): GET "/v1/fax-lines" -> [FaxLine],
        "fax lines" [Queues, Queues, Own], Standard + Status;
    /// Lists sent and received faxes, newest first.
    fax_list(): GET "/v1/faxes" query(FaxQuery) -> [Fax],
        "fax list" [Queues, Queues, Own], Standard, errors [400],
        ui [Fields("at direction number state pages error")];
    /// Returns a fax.
    fax_show(id): GET "/v1/faxes/{id}" -> Fax,
        "fax show" [Queues, Queues, Own], Standard, errors [404];
    /// Queues a PDF or TIFF file of at most 10 MB and 100 pages as a fax.
    fax_send(): POST "/v1/faxes" query(FaxEnvelope) body(FileBody) -> Fax,
        "fax send" [Queues, No, Own], Message, errors [400, 404, 409, 422];
}

/// The envelope of an outbound fax.
#[derive(Debug, Deserialize, IntoParams)]
pub struct FaxEnvelope {
    /// An external number or an extension.
    pub to: String,
    /// The fax line; optional if there is only one.
    pub line: Option<String>,
}

/// A page of faxes.
#[derive(Debug, Deserialize, IntoParams)]
pub struct FaxQuery {
    /// The earliest start: `today`, `yesterday`, a date or an RFC 3339 time.
    pub from: Option<String>,
    /// The latest start, exclusive.
    pub to: Option<String>,
    /// The last id of the previous page.
    pub after: Option<String>,
    /// The page size.
    pub limit: Option<usize>,
}

//! Conversions and accessors for the fax stage of a call row.

use crate::call::CallRow;
use crate::call::stage::Stage;
use crate::fax::FaxCall;

impl From<FaxCall> for Stage {
    fn from(fax: FaxCall) -> Self {
        Self::Fax(fax)
    }
}

impl CallRow {
    pub fn fax(&self) -> Option<&FaxCall> {
        let Stage::Fax(fax) = &self.stage else {
            return None;
        };
        Some(fax)
    }
}

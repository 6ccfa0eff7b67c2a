//! PBX features: the stages of a call.

pub(crate) mod conference;
pub(crate) mod conference_pin;
pub(crate) mod consulting;
pub(crate) mod echo_test;
pub(crate) mod feature_code;
pub(crate) mod originating;
pub(crate) mod paging;
pub(crate) mod parked;
pub(crate) mod parking_lot;
pub(crate) mod pickup;

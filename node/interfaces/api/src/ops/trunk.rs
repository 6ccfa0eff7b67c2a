//! Operations for trunks.

use crate::*;

operations! {
    /// Lists trunks.
    trunk_list(): GET "/v1/trunks" -> [Trunk],
        "trunk list" [All, All, No], Standard + Status, ui [Fields("name state in_use channels peak")];
    /// Returns a trunk.
    trunk_show(name): GET "/v1/trunks/{name}" -> Trunk,
        "trunk show" [All, All, No], Standard + Status, errors [404];
}

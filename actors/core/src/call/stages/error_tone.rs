//! A phone wanted to take up a call that is not there any more, and a tone says so.

use super::playback::Announces;
use crate::call::reconcile::{Audio, CallObserved};
use crate::call::{CallRow, Confirmation};

impl Announces for Confirmation {
    fn sound(&self, _call: &CallRow, _observed: &CallObserved) -> Audio {
        Audio::Tone(*self)
    }
}

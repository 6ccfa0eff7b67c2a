//! PBX: the audio and call state of each stage. The engine has their reactions to events.

mod conference;
mod conference_pin;
mod consulting;
mod echo_test;
mod feature_code;
mod originating;
mod paging;
mod parked;
mod parking_lot;
mod pickup;

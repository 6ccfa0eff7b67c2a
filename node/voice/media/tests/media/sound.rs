//! Sound judged as sound: tones and announcements pass through the relay, between codecs, through
//! the mixer and into a recording, and what arrives is measured. Phones and engine are on simulated
//! time.

mod hall;
mod measure;
mod ways;

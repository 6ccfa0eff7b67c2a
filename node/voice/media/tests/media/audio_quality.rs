//! End-to-end audio quality: tones and speech pass through the relay, transcoding, the mixer and the recorder, and the
//! output is measured. Phones and engine run on virtual time.

mod measure;
mod paths;
mod testbed;

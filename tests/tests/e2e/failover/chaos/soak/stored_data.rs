//! All traffic data that a cluster has stored, read through its API.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use strowger_tests::api::Api;
use strowger_tests::poll::{DEADLINE, eventually};
use strowger_tests::tone;

use super::recordings::MAILBOXES;
use crate::conversation::email::field;
use crate::fax::server::pages;

/// Rows by kind. Rows that have a file also carry a digest of its content.
pub struct Stored(pub BTreeMap<&'static str, Vec<Value>>);

impl Stored {
    pub fn read(api: &Api) -> Self {
        let conversations = fetch_all_pages(api, "interactions?state=all&limit=200", "before", "id");
        let transcript =
            |conversation: &Value| list(api, &format!("interactions/{}/messages", field(conversation, "id")));
        let messages = conversations.iter().flat_map(transcript).collect();
        let mut recordings = fetch_all_pages(api, "recordings?last=200", "before", "cursor");
        let mut voicemails: Vec<Value> = MAILBOXES.flat_map(|name| list(api, &format!("mailboxes/{name}"))).collect();
        add_audio(api, "recordings", &mut recordings);
        add_audio(api, "voicemails", &mut voicemails);
        let mut faxes = fetch_all_pages(api, "faxes?limit=100", "after", "id");
        for fax in &mut faxes {
            let pdf = api.download(field(fax, "pdf"));
            fax["digest"] = json!(pdf.ok().map(|pdf| digest(&pages::from_pdf(&pdf).concat())));
        }
        Self(BTreeMap::from([
            ("CDRs", eventually(2 * DEADLINE, "the CDRs", || api.cdrs())),
            ("conversations", conversations),
            ("faxes", faxes),
            ("leads", leads(api)),
            ("messages", messages),
            ("recordings", recordings),
            ("voicemails", voicemails),
        ]))
    }

    /// Indexes the rows of `kind` by the field `key`, and returns a lookup function.
    pub fn index<'a>(&'a self, kind: &str, key: &str) -> impl Fn(&str) -> Vec<&'a Value> + use<'a> {
        let mut index = BTreeMap::<&str, Vec<&Value>>::new();
        for row in &self.0[kind] {
            index.entry(field(row, key)).or_default().push(row);
        }
        move |value| index.get(value).cloned().unwrap_or_default()
    }
}

pub fn digest(bytes: &[u8]) -> String {
    blake3::hash(bytes).to_string()
}

fn add_audio(api: &Api, route: &str, rows: &mut [Value]) {
    let file = tempfile::NamedTempFile::new().expect("a file");
    for row in rows {
        match api.download(&format!("/v1/{route}/{}/audio", field(row, "id"))) {
            Ok(wav) => {
                std::fs::write(&file, &wav).expect("writable");
                let (rate, samples) = tone::read_wav(file.path()).expect("a WAV file");
                row["audible_ms"] = json!(100 * tone::audible_windows(&samples, rate));
                row["digest"] = json!(digest(&wav));
            }
            Err(error) => println!("  no audio for {}: {error}", row["id"]),
        }
        // Drop fields that differ after a restore: downloading marks a voicemail as heard, and a restored node holds
        // the only replica.
        row["heard_at"].take();
        row["copies"].take();
        // The length is committed a few seconds after the call, and the digest covers it anyway.
        row["length_ms"].take();
    }
}

fn list(api: &Api, path: &str) -> Vec<Value> {
    eventually(2 * DEADLINE, path, || api.list(&format!("/v1/{path}")))
}

/// Fetches all pages of a list. Each request sets the query parameter `parameter` to the `cursor` field of the previous
/// page's last row.
fn fetch_all_pages(api: &Api, path: &str, parameter: &str, cursor: &str) -> Vec<Value> {
    let next = |page: &Vec<Value>| Some(list(api, &format!("{path}&{parameter}={}", field(page.last()?, cursor))));
    std::iter::successors(Some(list(api, path)), next).flatten().collect()
}

fn leads(api: &Api) -> Vec<Value> {
    let page = |after: &str| {
        let path = format!("/v1/tasks?campaign=offer{after}");
        eventually(2 * DEADLINE, &path, || api.get(&path).ok().filter(|response| response.status == 200)).json
    };
    let next = |last: &Value| Some(page(&format!("&after={}", last["next"].as_str()?)));
    std::iter::successors(Some(page("")), next)
        .flat_map(|page| page["tasks"].as_array().expect("a list").clone())
        .collect()
}

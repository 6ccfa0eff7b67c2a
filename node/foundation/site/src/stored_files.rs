//! Files stored with a site, so that it can be reapplied if its source directory is lost.
//!
//! Secrets are excluded: an extension table is stored without its passwords, and secret files are not stored at all.
//! The cluster holds the secrets encrypted, and substitutes them when such a file is not uploaded.

use std::collections::{BTreeMap, BTreeSet};

use strowger_api::{SITE_LANGUAGES, SITE_SECRET_KEYS, is_prompt_set_file};
use strowger_model::ids::{AccountId, BlobId, CrmName, CrmSyncName, LookupName, TrunkName, WebhookName};
use strowger_model::site::{Account, CredentialSpec, Site, TurnSpec};

use super::files::collect_paths;
use super::{ParsedSite, language, users};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SecretFile {
    /// The path as written in the site file.
    pub path: String,
    pub owner: SecretOwner,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SecretOwner {
    /// A carrier account.
    Trunk(TrunkName),
    /// A lookup, CRM sync, external CRM or other integration, by the name under which its secret is stored.
    Lookup(LookupName),
    Webhook(WebhookName),
}

impl SecretOwner {
    /// True if the secret has the same destination in both sites. A stored secret must never be sent to another one.
    pub fn has_same_destination(&self, old: &Site, new: &Site) -> bool {
        match self {
            Self::Trunk(name) => {
                let destination = |site: &Site| {
                    let account = site.trunks.get(name)?.account.clone()?;
                    // The registration expiry is irrelevant.
                    Some(Account { expires_s: 0, ..account })
                };
                destination(old) == destination(new)
            }
            Self::Lookup(name) => old.host_of(name) == new.host_of(name),
            Self::Webhook(name) => {
                let destination = |site: &Site| Some(site.webhooks.get(name)?.url.clone());
                destination(old) == destination(new)
            }
        }
    }
}

/// The secret files that the site text references; empty if it is not valid TOML. Files that are also referenced for
/// another purpose are excluded, so that a stored secret cannot leak as a template or table.
pub fn secret_files(text: &str) -> Vec<SecretFile> {
    let table = crate::stored_table(text);
    let mut files = Vec::new();
    for (section, entries) in &table {
        let entries = entries.as_array().into_iter().flatten();
        for entry in entries.filter_map(toml::Value::as_table) {
            let get = |key: &str| entry.get(key).and_then(toml::Value::as_str);
            let path = SITE_SECRET_KEYS.into_iter().find_map(get);
            let Some((name, path)) = get("name").zip(path) else {
                continue;
            };
            let owner = match section.as_str() {
                "trunk" => SecretOwner::Trunk(TrunkName::from(name)),
                "look_up" => SecretOwner::Lookup(LookupName::from(name)),
                "copy" => SecretOwner::Lookup(CrmSyncName::from(name).secret()),
                "transcription" => SecretOwner::Lookup(strowger_model::site::TranscriptionSpec::secret(name)),
                "summary" => SecretOwner::Lookup(strowger_model::site::SummarySpec::secret(name)),
                "crm" => SecretOwner::Lookup(CrmName::from(name).secret()),
                "webhook" => SecretOwner::Webhook(WebhookName::from(name)),
                "turn" => SecretOwner::Lookup(TurnSpec::secret(name)),
                "email" | "sms" | "connector" => {
                    let id = AccountId::from(format!("{section}:{name}"));
                    let secrets = [
                        ("password_file", id.secret()),
                        ("secret_file", id.secret()),
                        ("smtp_password_file", id.smtp_secret()),
                    ];
                    files.extend(secrets.into_iter().filter_map(|(key, secret)| {
                        let (path, owner) = (get(key)?.to_owned(), SecretOwner::Lookup(secret));
                        Some(SecretFile { path, owner })
                    }));
                    continue;
                }
                "credential" => {
                    files.extend(get("refresh_token_file").map(|path| SecretFile {
                        path: path.to_owned(),
                        owner: SecretOwner::Lookup(CredentialSpec::refresh_token(name)),
                    }));
                    SecretOwner::Lookup(CredentialSpec::secret(name))
                }
                _ => continue,
            };
            let path = path.to_owned();
            files.push(SecretFile { path, owner });
        }
    }
    let mut other_paths = Vec::new();
    table.values().for_each(|value| collect_paths(value, &SITE_SECRET_KEYS, &mut other_paths));
    let other_paths: BTreeSet<&str> = other_paths.into_iter().collect();
    let dirs = table.get(SITE_LANGUAGES).map(language::prompt_dirs);
    let dirs = dirs.unwrap_or_default();
    files.retain(|file| {
        let path = file.path.as_str();
        !other_paths.contains(path) && !is_prompt_file(path, &dirs)
    });
    files
}

/// Stores the referenced files with the site. Audio files are already stored.
pub(super) fn store_attachments(parsed: &mut ParsedSite, attachments: &BTreeMap<String, Vec<u8>>) {
    let Ok(table) = parsed.text.parse::<toml::Table>() else {
        return;
    };
    for (section, value) in &table {
        let mut paths = Vec::new();
        collect_paths(value, &SITE_SECRET_KEYS, &mut paths);
        if section == SITE_LANGUAGES {
            let dirs = language::prompt_dirs(value);
            let files = attachments.keys().map(String::as_str);
            paths.extend(files.filter(|path| is_prompt_file(path, &dirs)));
        }
        for path in paths {
            let is_stored = parsed.site.files.contains_key(path);
            let Some(bytes) = attachments.get(path).filter(|_| !is_stored) else {
                continue;
            };
            let bytes = match section.as_str() {
                "extension" => users::without_passwords(&parsed.site, bytes),
                _ => Some(bytes.clone()),
            };
            let Some(bytes) = bytes else { continue };
            let id = BlobId(*blake3::hash(&bytes).as_bytes());
            let length = u64::try_from(bytes.len()).unwrap_or(u64::MAX);
            parsed.site.files.insert(path.to_owned(), id);
            parsed.site.blobs.insert(id, length);
            parsed.blobs.insert(id, bytes);
        }
    }
}

/// True for a prompt set file in one of these directories. Other files there may be secret.
fn is_prompt_file(path: &str, dirs: &[&str]) -> bool {
    dirs.iter().any(|dir| {
        let rest = path.strip_prefix(*dir);
        let name = rest.and_then(|rest| rest.strip_prefix('/'));
        name.is_some_and(is_prompt_set_file)
    })
}

#[cfg(test)]
mod tests {
    use strowger_model::ids::Extension;

    use super::super::{read, tests::wav};
    use super::*;

    const SITE: &str = r#"[cluster]
service_addresses = ["192.0.2.1"]
[tenant]
name = "t"
domain = "t.example"
country = "49"
music = "hold.wav"
[[extension]]
file = "people.csv"
[[trunk]]
name = "telco"
auth = "register"
registrar = "sip:telco.example"
user = "co1"
password_file = "telco.secret"
"#;

    #[test]
    fn site_can_be_reparsed_from_stored_files() {
        let people = "extension,password,name\n1001,geheim,Ann\n";
        let files =
            [("hold.wav", wav()), ("people.csv", people.as_bytes().to_vec()), ("telco.secret", b"s3cret\n".to_vec())];
        let files = files.map(|(path, bytes)| (path.to_owned(), bytes));
        let first = read("site.toml", SITE, &BTreeMap::from(files)).expect("valid");
        let stored = first.site.files.iter();
        let mut stored: BTreeMap<String, Vec<u8>> =
            stored.map(|(path, id)| (path.clone(), first.blobs[id].clone())).collect();
        assert_eq!(Vec::from_iter(stored.keys()), ["hold.wav", "people.csv"]);
        let has_secret = |bytes: &Vec<u8>| String::from_utf8_lossy(bytes).contains("geheim");
        assert!(!stored.values().any(has_secret));

        let secrets = secret_files(SITE);
        let owner = SecretOwner::Trunk(TrunkName::from("telco"));
        assert_eq!((secrets.len(), &secrets[0].owner), (1, &owner));
        let template = format!("{SITE}[[phone_model]]\ntemplate = \"telco.secret\"\n");
        assert!(secret_files(&template).is_empty(), "the secret would leak as a template");
        let with_language = SITE.replace("telco.secret", "french/rules");
        let with_language = format!("{with_language}[[language]]\nname = \"fr\"\nwords = \"french\"\n");
        assert!(secret_files(&with_language).is_empty(), "the secret would leak as language rules");
        // The cluster substitutes the stored secret.
        stored.insert(secrets[0].path.clone(), b"s3cret".to_vec());
        let reparsed = read("site.toml", SITE, &stored).expect("valid");
        assert!(reparsed.site == first.site, "nothing has changed");
        assert!(reparsed.passwords.is_empty(), "passwords are unchanged");
        assert!(reparsed.generated.contains(&Extension::from("1001")));

        let other_registrar = SITE.replace("sip:telco.example", "sip:other.example");
        let other = read("site.toml", &other_registrar, &stored).expect("valid").site;
        assert!(owner.has_same_destination(&first.site, &reparsed.site));
        assert!(!owner.has_same_destination(&first.site, &other));
    }
}

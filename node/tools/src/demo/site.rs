//! The demo's site: the built-in sample or a custom file, applied through the same API as `strowger site apply`.
//!
//! The applied site is stored in the demo directory. It can be edited there and reapplied, and a later run can detect
//! whether the site given on the command line has changed.

use std::collections::BTreeMap;
use std::fs;
use std::net::SocketAddr;
use std::path::{Component, Path, PathBuf};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use strowger_api::{Problem, SiteChange, SiteUpload, ops};
use strowger_model::ids::Extension;
use strowger_model::site::{Script, Target};
use strowger_platform::operator_error::{Exit, OperatorError, code};
use strowger_site::{ParsedSite, files, read};

use super::api_client::{DemoClient, DemoClientError};
use super::directory::{DemoDir, FILES, MARKER, write_atomic};
use super::{company, reviews};

/// The sample, with the CRM template for appliance makers and the standard reports.
const SAMPLE: &str = concat!(
    include_str!("../../../demo/site.toml"),
    "\n",
    include_str!("../../../../docs/appliances.toml"),
    "\n",
    include_str!("../../../../docs/reports.toml")
);
/// The queue of the IVR, the campaigns and the digital channels.
pub(super) const MAIN_QUEUE: &str = "main";
const INTEGRATIONS: &str = include_str!("../../../demo/integrations.toml");
const FAX: &str = include_str!("../../../demo/fax.toml");
const SAMPLE_AUDIO: [(&str, &[u8]); 11] = [
    ("hello.wav", include_bytes!("../../../demo/hello.wav")),
    ("hold.wav", include_bytes!("../../../demo/hold.wav")),
    ("menu.wav", include_bytes!("../../../demo/menu.wav")),
    ("english.wav", include_bytes!("../../../demo/english.wav")),
    ("chinese.wav", include_bytes!("../../../demo/chinese.wav")),
    ("number-en.wav", include_bytes!("../../../demo/number-en.wav")),
    ("number-zh.wav", include_bytes!("../../../demo/number-zh.wav")),
    ("sent-en.wav", include_bytes!("../../../demo/sent-en.wav")),
    ("sent-zh.wav", include_bytes!("../../../demo/sent-zh.wav")),
    ("caller-1.wav", reviews::CALLER_1),
    ("caller-2.wav", reviews::CALLER_2),
];

const SAMPLE_FAQ: (&str, &[u8]) = ("faq.csv", include_bytes!("../../../demo/faq.csv"));
/// A sample webhook secret. It is only used with the demo's own mock servers, so it need not be confidential.
const SAMPLE_SECRET: (&str, &[u8]) = ("shop.secret", b"demo-webhook-secret-for-loopback-use-only");

/// A validated site with its attachments.
#[derive(Debug)]
pub(super) struct DemoSite {
    /// The file name, for error messages.
    file: String,
    text: String,
    attachments: BTreeMap<String, Vec<u8>>,
    pub parsed: ParsedSite,
}

impl DemoSite {
    pub(super) fn sample() -> Result<Self, OperatorError> {
        Self::with_sample_files(SAMPLE.to_owned())
    }

    /// The sample site with e-mail and an external CRM. Fax is optional, because a fax line raises an alarm if the fax
    /// software is not installed.
    pub(super) fn sample_with_integrations(has_fax: bool) -> Result<Self, OperatorError> {
        Self::with_sample_files([SAMPLE, INTEGRATIONS, if has_fax { FAX } else { "" }].concat())
    }

    fn with_sample_files(text: String) -> Result<Self, OperatorError> {
        let files = SAMPLE_AUDIO.iter().chain([&SAMPLE_FAQ, &SAMPLE_SECRET]);
        let attachments = files.map(|(name, bytes)| ((*name).to_owned(), bytes.to_vec()));
        Self::parse("site.toml", text, attachments.collect())
    }

    /// Loads a site file and the files that it references, relative to its directory.
    pub(super) fn load(path: &Path) -> Result<Self, OperatorError> {
        let file = path.display().to_string();
        let text = fs::read_to_string(path).map_err(|error| {
            let next = "specify a site file with --site";
            OperatorError::new(code::SITE_ATTACHMENT, error.to_string(), next).at(file.clone())
        })?;
        let dir = path.parent().unwrap_or(Path::new(""));
        let attachments = files::read_referenced(dir, &text);
        Self::parse(&file, text, attachments)
    }

    fn parse(file: &str, text: String, attachments: BTreeMap<String, Vec<u8>>) -> Result<Self, OperatorError> {
        let parsed = read(file, &text, &attachments)?;
        Ok(Self { file: file.to_owned(), text, attachments, parsed })
    }

    /// True if this site matches the copy stored in the demo directory.
    pub(super) fn is_applied(&self, dir: &DemoDir) -> bool {
        let same = |path: PathBuf, bytes: &[u8]| fs::read(path).is_ok_and(|stored| stored == bytes);
        same(dir.site_file(), self.text.as_bytes())
            && self
                .attachments
                .iter()
                .all(|(name, bytes)| attachment_path(dir, name).is_none_or(|path| same(path, bytes)))
    }

    /// Applies the site, and stores it and the passwords in the demo directory.
    ///
    /// # Errors
    /// The API's error, or `SW0501` if the directory is not writable.
    pub(super) async fn apply(&self, api: &DemoClient, dir: &DemoDir) -> Result<(), OperatorError> {
        let attachments = self.attachments.iter();
        let upload = SiteUpload {
            preview: false,
            file: self.file.clone(),
            text: self.text.clone(),
            attachments: attachments.map(|(name, bytes)| (name.clone(), STANDARD.encode(bytes))).collect(),
            dry_run: false,
            base: None,
        };
        let change: SiteChange =
            api.post(ops::site_apply::OPERATION.path, &upload).await.map_err(|error| self.apply_error(error))?;
        let mut phones = dir.read_passwords()?;
        let generated = change.generated.into_iter();
        phones.extend(generated.map(|credential| (credential.extension, credential.password)));
        let configured = self.parsed.passwords.iter();
        phones.extend(configured.map(|(extension, password)| (extension.to_string(), password.clone())));
        let extensions = &self.parsed.site.extensions;
        phones.retain(|extension, _| extensions.contains_key(&Extension::from(extension.as_str())));
        dir.write_passwords(&phones)?;
        for (name, bytes) in &self.attachments {
            if let Some(path) = attachment_path(dir, name) {
                if let Some(parent) = path.parent() {
                    // If this fails, the next line reports it.
                    let _ = fs::create_dir_all(parent);
                }
                write_atomic(&path, bytes, 0o600)?;
            }
        }
        // Written last: it marks the steps above as complete.
        write_atomic(&dir.site_file(), self.text.as_bytes(), 0o644)
    }

    /// Seeds the sample customers and their records. Does nothing for a custom site.
    pub(super) async fn add_customers(&self, api: &DemoClient) -> Result<(), DemoClientError> {
        if !self.is_sample() {
            return Ok(());
        }
        company::seed(api).await
    }

    pub(super) fn is_sample(&self) -> bool {
        self.text.trim_end_matches(FAX).trim_end_matches(INTEGRATIONS) == SAMPLE
    }

    /// True if the site file mentions this address.
    pub(super) fn refers_to(&self, address: SocketAddr) -> bool {
        self.text.contains(&address.to_string())
    }

    pub(super) fn queue_numbers(&self) -> Vec<String> {
        self.numbers(|target| matches!(target, Target::Queue(_)))
    }

    pub(super) fn menu_numbers(&self) -> Vec<String> {
        self.numbers(|target| matches!(target, Target::Script(Script::Menu(_))))
    }

    fn numbers(&self, predicate: fn(&Target) -> bool) -> Vec<String> {
        let numbers = self.parsed.site.numbers.iter();
        numbers.filter(|(_, number)| predicate(&number.target)).map(|(number, _)| number.to_string()).collect()
    }

    fn apply_error(&self, error: DemoClientError) -> OperatorError {
        let mut operator_error = match error {
            DemoClientError::Refused(_, problem) => site_error(&problem),
            error => OperatorError::new(code::DEMO_SITE, error.to_string(), "check the nodes' logs"),
        };
        operator_error.location.get_or_insert_with(|| self.file.clone());
        operator_error
    }
}

fn site_error(problem: &Problem) -> OperatorError {
    let next = problem.next.as_deref().unwrap_or("correct the site file");
    let message = format!("{}: {}", problem.code, problem.what);
    let mut error = OperatorError::from_error(code::DEMO_SITE, &message, next);
    error.location.clone_from(&problem.location);
    error.exit = Exit::InvalidFile;
    error
}

/// Where a site attachment is stored. `None` if the path would escape the demo directory or overwrite one of the demo's
/// files.
fn attachment_path(dir: &DemoDir, name: &str) -> Option<PathBuf> {
    let path = Path::new(name);
    let is_inside = path.components().all(|part| matches!(part, Component::Normal(_)));
    let first = path.components().next()?.as_os_str().to_str()?;
    let is_reserved = FILES.contains(&first) || first == MARKER || (first.starts_with('n') && first.len() == 2);
    (is_inside && !is_reserved).then(|| dir.root().join(path))
}

#[cfg(test)]
mod tests {
    use super::*;
    use strowger_media::Clip;

    #[test]
    fn sample_integrations_are_valid_with_and_without_fax() {
        for has_fax in [false, true] {
            let sample = DemoSite::sample_with_integrations(has_fax).expect("valid");
            assert!(sample.is_sample());
            assert_eq!(sample.parsed.site.faxes.len(), usize::from(has_fax));
        }
    }

    #[test]
    fn sample_site_is_valid_and_has_spare_extensions() {
        let sample = DemoSite::sample().expect("valid");
        let site = &sample.parsed.site;
        assert_eq!(sample.queue_numbers(), ["4001", "4002", "4003", "4008"]);
        assert_eq!((site.extensions.len(), site.service_addresses.len()), (33, 6));
        assert_eq!(sample.parsed.generated.len(), 33);
        assert_eq!(sample.menu_numbers(), ["4000"]);
        assert_eq!(sample.parsed.blobs.len(), SAMPLE_AUDIO.len() + 2);
        for agent in ["a1", "a2", "a3", "a4", "a5"] {
            assert!(site.agents.contains_key(&strowger_model::ids::AgentId::from(agent)), "{agent}");
        }
    }

    #[test]
    fn sample_audio_decodes_and_music_loops_seamlessly() {
        for (name, bytes) in SAMPLE_AUDIO {
            let clip = Clip::from_wav(bytes).expect(name);
            assert!((3_000..=10_000).contains(&clip.duration_ms()), "{name}");
            assert!(bytes.len() < 150_000, "{name}");
        }
        let music = Clip::from_wav(SAMPLE_AUDIO[1].1).expect("music");
        let pcm = music.pcm();
        let step = |a: i16, b: i16| (i32::from(a) - i32::from(b)).abs();
        let seam = step(pcm[0], pcm[pcm.len() - 1]);
        let max_step = pcm.windows(2).map(|pair| step(pair[0], pair[1])).max();
        assert!(Some(seam) <= max_step, "seam {seam}, elsewhere at most {max_step:?}");
    }

    #[test]
    fn custom_site_loads_its_attachments() {
        let dir = tempfile::tempdir().expect("temp dir");
        let text = SAMPLE.replace("\"hello.wav\"", "\"sounds/hi.wav\"");
        let path = dir.path().join("own.toml");
        fs::write(&path, &text).expect("write");
        for (name, content) in SAMPLE_AUDIO[1..].iter().chain([&SAMPLE_FAQ, &SAMPLE_SECRET]) {
            fs::write(dir.path().join(name), content).expect("write");
        }
        let error = DemoSite::load(&path).expect_err("hi.wav is missing");
        assert!(error.to_string().contains("sounds/hi.wav"), "{error}");
        assert!(error.to_string().contains("own.toml:"), "{error}");
        fs::create_dir(dir.path().join("sounds")).expect("directory created");
        fs::write(dir.path().join("sounds/hi.wav"), SAMPLE_AUDIO[0].1).expect("write");
        let site = DemoSite::load(&path).expect("all files present");
        assert_eq!(site.attachments.len(), SAMPLE_AUDIO.len() + 2);
    }

    #[test]
    fn attachment_paths_cannot_escape_or_overwrite_demo_files() {
        let dir = tempfile::tempdir().expect("temp dir");
        let dir = DemoDir::open(dir.path(), 3, false).expect("demo directory");
        let is_stored = |name| attachment_path(&dir, name).is_some();
        assert!(is_stored("hello.wav") && is_stored("sounds/hello.wav"));
        for name in ["../hello.wav", "/tmp/x.wav", "phones.csv", "admin.token.nodes", "demo.lock", "n1/data/x", ""] {
            assert!(!is_stored(name), "{name}");
        }
    }
}

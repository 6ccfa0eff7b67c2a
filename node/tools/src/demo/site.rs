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
use strowger_platform::fault::{Exit, OperatorError, code};
use strowger_site::{ParsedSite, files, read};

use super::folder::{DemoDir, FILES, MARKER, write_atomic};
use super::http::{DemoClient, DemoClientError};
use super::{company, reviews};

/// The sample, with the CRM template for appliance makers and the standard reports.
const SAMPLE: &str = concat!(
    include_str!("../../../demo/site.toml"),
    "\n",
    include_str!("../../../../docs/appliances.toml"),
    "\n",
    include_str!("../../../../docs/reports.toml")
);
const INTEGRATIONS: &str = include_str!("../../../demo/integrations.toml");
const FAX: &str = include_str!("../../../demo/fax.toml");
const SAMPLE_SOUNDS: [(&str, &[u8]); 11] = [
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
/// Used only with the demo's own servers, so it protects nothing.
const SAMPLE_SECRET: (&str, &[u8]) = ("shop.secret", b"demo-webhook-secret-for-loopback-use-only");

/// A validated site with its attachments.
#[derive(Debug)]
pub(super) struct DemoSite {
    /// The file name, for error messages.
    file: String,
    text: String,
    attachments: BTreeMap<String, Vec<u8>>,
    pub read: ParsedSite,
}

impl DemoSite {
    pub(super) fn sample() -> Result<Self, OperatorError> {
        Self::with_sample_files(SAMPLE.to_owned())
    }

    /// The sample with e-mail and an external CRM. Fax is optional, since a line without its packages raises an alarm.
    pub(super) fn sample_with_integrations(has_fax: bool) -> Result<Self, OperatorError> {
        Self::with_sample_files([SAMPLE, INTEGRATIONS, if has_fax { FAX } else { "" }].concat())
    }

    fn with_sample_files(text: String) -> Result<Self, OperatorError> {
        let files = SAMPLE_SOUNDS.iter().chain([&SAMPLE_FAQ, &SAMPLE_SECRET]);
        let attachments = files.map(|(name, bytes)| ((*name).to_owned(), bytes.to_vec()));
        Self::of("site.toml", text, attachments.collect())
    }

    /// Loads a site file and the files that it references, relative to its directory.
    pub(super) fn load(path: &Path) -> Result<Self, OperatorError> {
        let file = path.display().to_string();
        let text = fs::read_to_string(path).map_err(|error| {
            let next = "specify a site file with --site";
            OperatorError::new(code::SITE_ATTACHMENT, error.to_string(), next).at(file.clone())
        })?;
        let folder = path.parent().unwrap_or(Path::new(""));
        let attachments = files::read_referenced(folder, &text);
        Self::of(&file, text, attachments)
    }

    fn of(file: &str, text: String, attachments: BTreeMap<String, Vec<u8>>) -> Result<Self, OperatorError> {
        let read = read(file, &text, &attachments)?;
        Ok(Self { file: file.to_owned(), text, attachments, read })
    }

    /// True if this site matches the copy stored in the demo directory.
    pub(super) fn is_applied(&self, folder: &DemoDir) -> bool {
        let same = |path: PathBuf, bytes: &[u8]| fs::read(path).is_ok_and(|kept| kept == bytes);
        same(folder.site_file(), self.text.as_bytes())
            && self.attachments.iter().all(|(name, bytes)| kept_as(folder, name).is_none_or(|path| same(path, bytes)))
    }

    /// Applies the site, and stores it and the passwords in the demo directory.
    ///
    /// # Errors
    /// The API's error, or `SW0501` if the directory is not writable.
    pub(super) async fn apply(&self, api: &DemoClient, folder: &DemoDir) -> Result<(), OperatorError> {
        let attachments = self.attachments.iter();
        let upload = SiteUpload {
            file: self.file.clone(),
            text: self.text.clone(),
            attachments: attachments.map(|(name, bytes)| (name.clone(), STANDARD.encode(bytes))).collect(),
            dry_run: false,
            base: None,
        };
        let change: SiteChange =
            api.post(ops::site_apply::OPERATION.path, &upload).await.map_err(|error| self.refusal(error))?;
        let mut phones = folder.read_passwords()?;
        let generated = change.generated.into_iter();
        phones.extend(generated.map(|made| (made.extension, made.password)));
        let known = self.read.passwords.iter();
        phones.extend(known.map(|(extension, word)| (extension.to_string(), word.clone())));
        let extensions = &self.read.site.extensions;
        phones.retain(|extension, _| extensions.contains_key(&Extension::from(extension.as_str())));
        folder.write_passwords(&phones)?;
        for (name, bytes) in &self.attachments {
            if let Some(path) = kept_as(folder, name) {
                if let Some(parent) = path.parent() {
                    // If this fails, the next line reports it.
                    let _ = fs::create_dir_all(parent);
                }
                write_atomic(&path, bytes, 0o600)?;
            }
        }
        // Written last: it marks the steps above as complete.
        write_atomic(&folder.site_file(), self.text.as_bytes(), 0o644)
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

    fn numbers(&self, leads: fn(&Target) -> bool) -> Vec<String> {
        let numbers = self.read.site.numbers.iter();
        numbers.filter(|(_, number)| leads(&number.target)).map(|(number, _)| number.to_string()).collect()
    }

    fn refusal(&self, error: DemoClientError) -> OperatorError {
        let mut fault = match error {
            DemoClientError::Refused(_, problem) => refused(&problem),
            error => OperatorError::new(code::DEMO_SITE, error.to_string(), "check the nodes' logs"),
        };
        fault.place.get_or_insert_with(|| self.file.clone());
        fault
    }
}

fn refused(problem: &Problem) -> OperatorError {
    let next = problem.next.as_deref().unwrap_or("correct the site file");
    let message = format!("{}: {}", problem.code, problem.what);
    let mut fault = OperatorError::from_error(code::DEMO_SITE, &message, next);
    fault.place.clone_from(&problem.place);
    fault.exit = Exit::InvalidFile;
    fault
}

/// Where a site attachment is stored. `None` if the path would escape the demo directory or overwrite one of the demo's
/// files.
fn kept_as(folder: &DemoDir, name: &str) -> Option<PathBuf> {
    let path = Path::new(name);
    let inside = path.components().all(|part| matches!(part, Component::Normal(_)));
    let first = path.components().next()?.as_os_str().to_str()?;
    let ours = FILES.contains(&first) || first == MARKER || (first.starts_with('n') && first.len() == 2);
    (inside && !ours).then(|| folder.root().join(path))
}

#[cfg(test)]
mod tests {
    use super::*;
    use strowger_media::Clip;

    #[test]
    fn the_sample_with_integrations_is_valid_with_and_without_fax() {
        for has_fax in [false, true] {
            let sample = DemoSite::sample_with_integrations(has_fax).expect("valid");
            assert!(sample.is_sample());
            assert_eq!(sample.read.site.faxes.len(), usize::from(has_fax));
        }
    }

    #[test]
    fn the_sample_is_a_valid_site_with_phones_to_spare() {
        let sample = DemoSite::sample().expect("valid");
        let site = &sample.read.site;
        assert_eq!(sample.queue_numbers(), ["4008"]);
        assert_eq!((site.extensions.len(), site.service_addresses.len()), (20, 6));
        assert_eq!(sample.read.generated.len(), 20);
        assert_eq!(sample.menu_numbers(), ["4000"]);
        assert_eq!(sample.read.blobs.len(), SAMPLE_SOUNDS.len() + 2);
        for agent in ["a1", "a2", "a3", "a4", "a5"] {
            assert!(site.agents.contains_key(&strowger_model::ids::AgentId::from(agent)), "{agent}");
        }
    }

    #[test]
    fn the_samples_sounds_play_and_the_music_has_no_seam() {
        for (name, bytes) in SAMPLE_SOUNDS {
            let clip = Clip::from_wav(bytes).expect(name);
            assert!((3_000..=10_000).contains(&clip.duration_ms()), "{name}");
            assert!(bytes.len() < 150_000, "{name}");
        }
        let music = Clip::from_wav(SAMPLE_SOUNDS[1].1).expect("music");
        let pcm = music.pcm();
        let step = |a: i16, b: i16| (i32::from(a) - i32::from(b)).abs();
        let seam = step(pcm[0], pcm[pcm.len() - 1]);
        let usual = pcm.windows(2).map(|two| step(two[0], two[1])).max();
        assert!(Some(seam) <= usual, "seam {seam}, elsewhere at most {usual:?}");
    }

    #[test]
    fn a_site_of_ones_own_brings_its_files() {
        let dir = tempfile::tempdir().expect("temp dir");
        let text = SAMPLE.replace("\"hello.wav\"", "\"sounds/hi.wav\"");
        let path = dir.path().join("own.toml");
        fs::write(&path, &text).expect("write");
        for (name, sound) in SAMPLE_SOUNDS[1..].iter().chain([&SAMPLE_FAQ, &SAMPLE_SECRET]) {
            fs::write(dir.path().join(name), sound).expect("write");
        }
        let fault = DemoSite::load(&path).expect_err("hi.wav is missing");
        assert!(fault.to_string().contains("sounds/hi.wav"), "{fault}");
        assert!(fault.to_string().contains("own.toml:"), "{fault}");
        fs::create_dir(dir.path().join("sounds")).expect("directory created");
        fs::write(dir.path().join("sounds/hi.wav"), SAMPLE_SOUNDS[0].1).expect("write");
        let whole = DemoSite::load(&path).expect("all files present");
        assert_eq!(whole.attachments.len(), SAMPLE_SOUNDS.len() + 2);
    }

    #[test]
    fn only_plain_paths_are_kept_in_the_folder() {
        let dir = tempfile::tempdir().expect("temp dir");
        let folder = DemoDir::open(dir.path(), 3, false).expect("demo directory");
        let kept = |name| kept_as(&folder, name).is_some();
        assert!(kept("hello.wav") && kept("sounds/hello.wav"));
        for elsewhere in ["../hello.wav", "/tmp/x.wav", "phones.csv", "admin.token.nodes", "demo.lock", "n1/data/x", ""]
        {
            assert!(!kept(elsewhere), "{elsewhere}");
        }
    }
}

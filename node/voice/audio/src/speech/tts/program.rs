//! Runs the TTS command. It takes the text from stdin or its command line, and writes an audio file to stdout.
//!
//! The text is untrusted and the command is third-party code, so it is sandboxed: it inherits no environment variables,
//! no file descriptors (ours are all close-on-exec) and no network capabilities, and runs in its own empty directory.
//! Time, memory, files and output are limited.

use std::borrow::Cow;
use std::io::ErrorKind;
use std::path::Path;
use std::process::Stdio;

use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use rustix::process::{Resource, Rlimit, getrlimit, prlimit};
use tempfile::TempDir;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt};
use tokio::process::{Child, Command};

use super::{TtsError, Utterance};
use crate::speech::limits;

/// Placeholder for the voice name in the command line.
const VOICE: &str = "{voice}";

/// Placeholder for the text, for commands that do not read stdin. Command lines are visible to other local users.
const TEXT: &str = "{text}";

/// How much of the end of stderr is retained.
const COMPLAINT_BYTES: usize = 1_024;

/// Used if the daemon has no `PATH`.
const USUAL_PATH: &str = "/usr/local/bin:/usr/bin:/bin";

const BOUNDS: [(Resource, u64); 6] = [
    (Resource::As, limits::SPEAKER_SPACE),
    (Resource::Data, limits::SPEAKER_MEMORY),
    (Resource::Cpu, limits::SPEAKER_TIME_S),
    (Resource::Nofile, limits::SPEAKER_FILES),
    (Resource::Fsize, limits::SPEAKER_FILE_BYTES),
    // A core dump would contain customer data.
    (Resource::Core, 0),
];

pub(super) struct TtsCommand(String);

/// Kills the child's whole process group on drop.
struct Running(Child);

impl Drop for Running {
    fn drop(&mut self) {
        // A reaped child has no PID.
        if let Some(group) = self.0.id().and_then(|id| i32::try_from(id).ok()) {
            let _ = killpg(Pid::from_raw(group), Signal::SIGKILL);
        }
    }
}

impl Running {
    /// Applies the resource limits, before the text is written to stdin.
    fn bound(&self) -> rustix::io::Result<()> {
        let own = self.0.id().and_then(|id| i32::try_from(id).ok());
        let Some(own) = own.and_then(rustix::process::Pid::from_raw) else {
            return Ok(());
        };
        for (resource, most) in BOUNDS {
            // The child inherits our hard limits, which cannot be raised.
            let present = getrlimit(resource).maximum;
            let most = Some(present.map_or(most, |present| present.min(most)));
            let bound = Rlimit { current: most, maximum: most };
            prlimit(Some(own), resource, bound)?;
        }
        Ok(())
    }
}

/// An empty temporary directory; `None` if it cannot be created, as on a full disk.
fn folder() -> Option<TempDir> {
    let made = tempfile::Builder::new().prefix("strowger-voice").tempdir();
    made.ok()
}

impl TtsCommand {
    pub(super) fn new(command: &str) -> Self {
        Self(command.to_owned())
    }

    pub(super) fn command(&self) -> &str {
        &self.0
    }

    /// Runs the command and returns its audio file. The caller enforces the timeout.
    pub(super) async fn run(&self, utterance: &Utterance) -> Result<Vec<u8>, TtsError> {
        let text = utterance.text.trim_start_matches(is_sign);
        let words = self.0.split_whitespace();
        let mut words = words.map(|word| word.replace(VOICE, &utterance.voice));
        let program = words.next().unwrap_or_default();
        // The text is substituted last and only into arguments, so it can neither inject a placeholder nor name the
        // executable.
        let words = words.map(|word| word.replace(TEXT, &argument(text)));
        let failed = |why: String| TtsError::Failed { program: program.clone(), why };
        let folder = folder();
        // The fallback, `/`, is not writable by the daemon.
        let place = folder.as_ref().map_or(Path::new("/"), TempDir::path);
        let path = std::env::var_os("PATH").unwrap_or_else(|| USUAL_PATH.into());
        let mut command = Command::new(&program);
        command
            .args(words)
            .env_clear()
            .env("PATH", path)
            .env("LANG", "C.UTF-8")
            .env("HOME", place)
            .env("TMPDIR", place)
            .current_dir(place)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .process_group(0);
        // The daemon's network capabilities are ambient, so children of this thread would inherit them. A process that
        // parses untrusted text must not. Without such capabilities, or on an old kernel, there is nothing to clear.
        let _ = rustix::thread::clear_ambient_capability_set();
        let started = command.spawn().map_err(|error| match error.kind() {
            ErrorKind::NotFound => TtsError::Missing(program.clone()),
            _ => failed(error.to_string()),
        });
        let mut running = Running(started?);
        running.bound().map_err(|error| failed(error.to_string()))?;
        let child = &mut running.0;
        let (input, output, complaints) = (child.stdin.take(), child.stdout.take(), child.stderr.take());
        let reads = !self.0.contains(TEXT);
        let writing = async {
            if let Some(mut input) = input.filter(|_| reads) {
                // A write error is ignored: a process that does not read stdin reports its own error or produces audio
                // anyway.
                let _ = input.write_all(text.as_bytes()).await;
            }
        };
        let most = u64::try_from(limits::SPEECH_BYTES_MAX).unwrap_or(u64::MAX);
        let ((), sound, complaint) = tokio::join!(writing, beginning(output, most + 1), tail(complaints),);
        if sound.len() > limits::SPEECH_BYTES_MAX {
            return Err(TtsError::TooLong);
        }
        let ended = child.wait().await.map_err(|error| failed(error.to_string()))?;
        if ended.success() {
            return Ok(sound);
        }
        let complaint = String::from_utf8_lossy(&complaint);
        // A traceback ends with its cause.
        let last = complaint.lines().rfind(|line| !line.trim().is_empty());
        Err(failed(last.map_or_else(|| ended.to_string(), |line| line.trim().to_owned())))
    }
}

/// Formats the text as one argument that cannot be parsed as an option.
fn argument(text: &str) -> Cow<'_, str> {
    if text.starts_with('-') {
        return format!(" {text}").into();
    }
    text.into()
}

/// True for whitespace and clause punctuation. A segment that follows a value may start with it, and some engines would
/// read it aloud.
fn is_sign(one: char) -> bool {
    one.is_whitespace() || ".,;:!?。，；：！？、…".contains(one)
}

/// Drains a pipe, and returns its last bytes.
async fn tail(pipe: Option<impl AsyncRead + Unpin>) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(4 * COMPLAINT_BYTES);
    if let Some(mut pipe) = pipe {
        while let Ok(1..) = pipe.read_buf(&mut bytes).await {
            bytes.drain(..bytes.len().saturating_sub(COMPLAINT_BYTES));
        }
    }
    bytes
}

/// Reads at most `max` bytes from a pipe.
async fn beginning(pipe: Option<impl AsyncRead + Unpin>, most: u64) -> Vec<u8> {
    let mut bytes = Vec::new();
    if let Some(mut pipe) = pipe {
        // On a read error, the partial output is validated like any other.
        let _ = (&mut pipe).take(most).read_to_end(&mut bytes).await;
    }
    bytes
}

#[cfg(test)]
mod tests {
    use std::time::{Duration, Instant};

    use super::*;

    async fn run(command: &str) -> Result<String, TtsError> {
        let utterance = Utterance { voice: "anna".to_owned(), text: ". Hello; $(id)".to_owned() };
        let spoken = TtsCommand::new(command).run(&utterance).await;
        spoken.map(|bytes| String::from_utf8_lossy(&bytes).into_owned())
    }

    #[tokio::test]
    async fn program_reads_the_text_and_writes_the_sound() {
        assert_eq!(run("cat").await.as_deref(), Ok("Hello; $(id)"));
        assert_eq!(run("echo -n {voice}.onnx").await.as_deref(), Ok("anna.onnx"));
    }

    #[tokio::test]
    async fn text_can_be_one_argument_and_is_no_option() {
        // Stdin is empty, and no shell interprets the text.
        let told = run("sh -c cat;printf${IFS}%s${IFS}\"$1\" speak {text}").await;
        assert_eq!(told.as_deref(), Ok("Hello; $(id)"));
        assert_eq!(argument("-v5 degrees"), " -v5 degrees");
        assert_eq!(argument("{voice}"), "{voice}");
    }

    #[tokio::test]
    async fn program_gets_nothing_of_the_daemon_but_its_text() {
        let folder = tempfile::tempdir().expect("temp dir");
        let script = folder.path().join("script");
        // The limits are applied before the text is written.
        let text = r"read text
env | cut -d= -f1 | tr '\n' ' '
echo
ls -A | wc -l
ulimit -c
ulimit -d
ls /proc/$$/fd
echo
";
        std::fs::write(&script, text).expect("written");
        let told = run(&format!("sh {}", script.display())).await;
        let told = told.expect("script succeeds");
        let told: Vec<&str> = told.lines().collect();
        let [variables, files, core, memory, descriptors @ ..] = &told[..] else {
            panic!("{told:?}");
        };
        // The shell adds some.
        let known = ["HOME", "LANG", "PATH", "TMPDIR", "PWD", "OLDPWD", "SHLVL", "_"];
        let mut others = variables.split_whitespace();
        assert!(others.all(|name| known.contains(&name)), "{variables}");
        assert_eq!(*files, "0", "the working directory is empty");
        // The shell opens its script as descriptor 10 or higher.
        let open = descriptors.iter().copied();
        let open: Vec<&str> = open.filter(|one| one.len() == 1).collect();
        assert_eq!(open, ["0", "1", "2"]);
        let memory_kb = (limits::SPEAKER_MEMORY >> 10).to_string();
        assert_eq!((*core, *memory), ("0", memory_kb.as_str()));
    }

    #[tokio::test]
    async fn programs_that_fail_are_told_apart() {
        let missing = TtsError::Missing("no-such-program".to_owned());
        assert_eq!(run("no-such-program -v").await, Err(missing));
        assert_eq!(run("cat /dev/zero").await, Err(TtsError::TooLong));
        let failed = run("ls /no/such/folder").await.expect_err("command fails");
        assert!(failed.to_string().contains("/no/such/folder"), "{failed}");
        let silent = run("false").await.expect_err("command fails");
        assert!(silent.to_string().contains('1'), "{silent}");
    }

    #[tokio::test]
    async fn a_program_ends_with_what_it_has_started() {
        let folder = tempfile::tempdir().expect("temp dir");
        let (script, number) = (folder.path().join("slow"), folder.path().join("number"));
        let text = format!("sleep 60 &\necho $! > {}\nwait\n", number.display());
        std::fs::write(&script, text).expect("written");
        let sleeper = || std::fs::read_to_string(&number).unwrap_or_default();
        let command = format!("sh {}", script.display());
        let begun = async {
            while !sleeper().ends_with('\n') {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        };
        tokio::select! {
            said = run(&command) => panic!("the script should run for a minute: {said:?}"),
            () = begun => {}
        }
        let status = format!("/proc/{}/stat", sleeper().trim());
        // It is a zombie until it is reaped.
        let is_over = || {
            let status = std::fs::read_to_string(&status);
            status.map_or(true, |status| status.contains(") Z "))
        };
        let until = Instant::now() + Duration::from_secs(10);
        while !is_over() && Instant::now() < until {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        assert!(is_over(), "the grandchild is killed");
    }
}

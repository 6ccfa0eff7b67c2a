//! Runs the TTS command, which takes the text from stdin or its command line and writes an audio file to stdout.
//!
//! The text is untrusted and the command is third-party code, so the process is sandboxed: it inherits no environment
//! variables except `PATH`, no file descriptors (ours are all close-on-exec) and no network capabilities, and runs in
//! its own empty directory. Time, memory, files and output are limited.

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
const STDERR_BYTES: usize = 1_024;

/// Used if the daemon has no `PATH`.
const DEFAULT_PATH: &str = "/usr/local/bin:/usr/bin:/bin";

const RLIMITS: [(Resource, u64); 6] = [
    (Resource::As, limits::TTS_ADDRESS_SPACE_BYTES),
    (Resource::Data, limits::TTS_MEMORY_BYTES),
    (Resource::Cpu, limits::TTS_CPU_TIME_S),
    (Resource::Nofile, limits::TTS_OPEN_FILES),
    (Resource::Fsize, limits::TTS_FILE_BYTES),
    // A core dump would contain customer data.
    (Resource::Core, 0),
];

pub(super) struct TtsCommand(String);

/// Kills the child's whole process group on drop.
struct ChildGuard(Child);

impl Drop for ChildGuard {
    fn drop(&mut self) {
        // A reaped child has no PID.
        if let Some(group) = self.0.id().and_then(|id| i32::try_from(id).ok()) {
            let _ = killpg(Pid::from_raw(group), Signal::SIGKILL);
        }
    }
}

impl ChildGuard {
    /// Applies the resource limits, before the text is written to stdin.
    fn apply_rlimits(&self) -> rustix::io::Result<()> {
        let pid = self.0.id().and_then(|id| i32::try_from(id).ok());
        let Some(pid) = pid.and_then(rustix::process::Pid::from_raw) else {
            return Ok(());
        };
        for (resource, max) in RLIMITS {
            // The child inherits our hard limits, which cannot be raised.
            let inherited = getrlimit(resource).maximum;
            let limit = Some(inherited.map_or(max, |inherited| inherited.min(max)));
            let rlimit = Rlimit { current: limit, maximum: limit };
            prlimit(Some(pid), resource, rlimit)?;
        }
        Ok(())
    }
}

/// An empty temporary directory; `None` if it cannot be created, as on a full disk.
fn work_dir() -> Option<TempDir> {
    let created = tempfile::Builder::new().prefix("strowger-voice").tempdir();
    created.ok()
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
        let text = utterance.text.trim_start_matches(is_separator);
        let args = self.0.split_whitespace();
        let mut args = args.map(|arg| arg.replace(VOICE, &utterance.voice));
        let program = args.next().unwrap_or_default();
        // The text is substituted last and only into arguments, so it can neither inject a placeholder nor name the
        // executable.
        let args = args.map(|arg| arg.replace(TEXT, &argument(text)));
        let failed = |reason: String| TtsError::Failed { program: program.clone(), reason };
        let dir = work_dir();
        // The fallback, `/`, is not writable by the daemon.
        let cwd = dir.as_ref().map_or(Path::new("/"), TempDir::path);
        let path = std::env::var_os("PATH").unwrap_or_else(|| DEFAULT_PATH.into());
        let mut command = Command::new(&program);
        command
            .args(args)
            .env_clear()
            .env("PATH", path)
            .env("LANG", "C.UTF-8")
            .env("HOME", cwd)
            .env("TMPDIR", cwd)
            .current_dir(cwd)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .process_group(0);
        // The daemon's network capabilities are ambient, so children of this thread would inherit them. A process that
        // parses untrusted text must not. Without such capabilities, or on an old kernel, there is nothing to clear.
        let _ = rustix::thread::clear_ambient_capability_set();
        let spawned = command.spawn().map_err(|error| match error.kind() {
            ErrorKind::NotFound => TtsError::Missing(program.clone()),
            _ => failed(error.to_string()),
        });
        let mut guard = ChildGuard(spawned?);
        guard.apply_rlimits().map_err(|error| failed(error.to_string()))?;
        let child = &mut guard.0;
        let (stdin, stdout, stderr) = (child.stdin.take(), child.stdout.take(), child.stderr.take());
        let reads_stdin = !self.0.contains(TEXT);
        let writing = async {
            if let Some(mut stdin) = stdin.filter(|_| reads_stdin) {
                // A write error is ignored: a process that does not read stdin reports its own error or produces audio
                // anyway.
                let _ = stdin.write_all(text.as_bytes()).await;
            }
        };
        let max = u64::try_from(limits::SPEECH_BYTES_MAX).unwrap_or(u64::MAX);
        let ((), audio, stderr_tail) = tokio::join!(writing, read_head(stdout, max + 1), read_tail(stderr),);
        if audio.len() > limits::SPEECH_BYTES_MAX {
            return Err(TtsError::TooLong);
        }
        let status = child.wait().await.map_err(|error| failed(error.to_string()))?;
        if status.success() {
            return Ok(audio);
        }
        let stderr_tail = String::from_utf8_lossy(&stderr_tail);
        // Report the last line of stderr, which is where a traceback states the cause.
        let last = stderr_tail.lines().rfind(|line| !line.trim().is_empty());
        Err(failed(last.map_or_else(|| status.to_string(), |line| line.trim().to_owned())))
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
fn is_separator(c: char) -> bool {
    c.is_whitespace() || ".,;:!?。，；：！？、…".contains(c)
}

/// Drains a pipe, and returns its last bytes.
async fn read_tail(pipe: Option<impl AsyncRead + Unpin>) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(4 * STDERR_BYTES);
    if let Some(mut pipe) = pipe {
        while let Ok(1..) = pipe.read_buf(&mut bytes).await {
            bytes.drain(..bytes.len().saturating_sub(STDERR_BYTES));
        }
    }
    bytes
}

/// Reads at most `max` bytes from a pipe.
async fn read_head(pipe: Option<impl AsyncRead + Unpin>, max: u64) -> Vec<u8> {
    let mut bytes = Vec::new();
    if let Some(mut pipe) = pipe {
        // On a read error, the partial output is validated like any other.
        let _ = (&mut pipe).take(max).read_to_end(&mut bytes).await;
    }
    bytes
}

#[cfg(test)]
mod tests {
    use std::time::{Duration, Instant};

    use super::*;

    async fn run(command: &str) -> Result<String, TtsError> {
        let utterance = Utterance { voice: "anna".to_owned(), text: ". Hello; $(id)".to_owned() };
        let result = TtsCommand::new(command).run(&utterance).await;
        result.map(|bytes| String::from_utf8_lossy(&bytes).into_owned())
    }

    #[tokio::test]
    async fn command_reads_stdin_and_writes_stdout() {
        assert_eq!(run("cat").await.as_deref(), Ok("Hello; $(id)"));
        assert_eq!(run("echo -n {voice}.onnx").await.as_deref(), Ok("anna.onnx"));
    }

    #[tokio::test]
    async fn text_argument_is_never_parsed_as_an_option() {
        // Stdin is empty, and no shell interprets the text.
        let output = run("sh -c cat;printf${IFS}%s${IFS}\"$1\" speak {text}").await;
        assert_eq!(output.as_deref(), Ok("Hello; $(id)"));
        assert_eq!(argument("-v5 degrees"), " -v5 degrees");
        assert_eq!(argument("{voice}"), "{voice}");
    }

    #[tokio::test]
    async fn command_runs_sandboxed() {
        let dir = tempfile::tempdir().expect("temp dir");
        let script = dir.path().join("script");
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
        let output = run(&format!("sh {}", script.display())).await;
        let output = output.expect("script succeeds");
        let output: Vec<&str> = output.lines().collect();
        let [variables, files, core, memory, descriptors @ ..] = &output[..] else {
            panic!("{output:?}");
        };
        // The shell itself sets the last four variables.
        let allowed = ["HOME", "LANG", "PATH", "TMPDIR", "PWD", "OLDPWD", "SHLVL", "_"];
        let mut names = variables.split_whitespace();
        assert!(names.all(|name| allowed.contains(&name)), "{variables}");
        assert_eq!(*files, "0", "the working directory is empty");
        // The shell opens its script as descriptor 10 or higher.
        let open = descriptors.iter().copied();
        let open: Vec<&str> = open.filter(|fd| fd.len() == 1).collect();
        assert_eq!(open, ["0", "1", "2"]);
        let memory_kb = (limits::TTS_MEMORY_BYTES >> 10).to_string();
        assert_eq!((*core, *memory), ("0", memory_kb.as_str()));
    }

    #[tokio::test]
    async fn command_failures_have_distinct_errors() {
        let missing = TtsError::Missing("no-such-program".to_owned());
        assert_eq!(run("no-such-program -v").await, Err(missing));
        assert_eq!(run("cat /dev/zero").await, Err(TtsError::TooLong));
        let failed = run("ls /no/such/folder").await.expect_err("command fails");
        assert!(failed.to_string().contains("/no/such/folder"), "{failed}");
        let silent = run("false").await.expect_err("command fails");
        assert!(silent.to_string().contains('1'), "{silent}");
    }

    #[tokio::test]
    async fn cancellation_kills_the_process_group() {
        let dir = tempfile::tempdir().expect("temp dir");
        let (script, pid_file) = (dir.path().join("slow"), dir.path().join("number"));
        let text = format!("sleep 60 &\necho $! > {}\nwait\n", pid_file.display());
        std::fs::write(&script, text).expect("written");
        let sleep_pid = || std::fs::read_to_string(&pid_file).unwrap_or_default();
        let command = format!("sh {}", script.display());
        let started = async {
            while !sleep_pid().ends_with('\n') {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        };
        tokio::select! {
            result = run(&command) => panic!("the script should run for a minute: {result:?}"),
            () = started => {}
        }
        let stat_path = format!("/proc/{}/stat", sleep_pid().trim());
        // It is a zombie until it is reaped.
        let has_exited = || {
            let status = std::fs::read_to_string(&stat_path);
            status.map_or(true, |status| status.contains(") Z "))
        };
        let deadline = Instant::now() + Duration::from_secs(10);
        while !has_exited() && Instant::now() < deadline {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        assert!(has_exited(), "the grandchild is killed");
    }
}

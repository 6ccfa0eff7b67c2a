//! Bundles the web UI's npm libraries into `OUT_DIR`, for `api/pages.rs` to embed.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs, io};

/// The lockfile, and one entry point for each library.
const VENDOR: &str = "../../web/vendor";
const ENTRY_POINTS: [&str; 4] = ["htm.js", "jssip.js", "lucide.js", "preact.js"];
/// Environment variable pointing to a preinstalled `node_modules`, for builds without npm or network access.
const NODE_MODULES_VAR: &str = "STROWGER_NODE_MODULES";

fn main() {
    println!("cargo::rerun-if-changed={VENDOR}");
    println!("cargo::rerun-if-env-changed={NODE_MODULES_VAR}");
    if let Err(error) = bundle() {
        println!("cargo::error=cannot bundle the web pages' libraries: {error}");
    }
}

fn bundle() -> io::Result<()> {
    let out = PathBuf::from(env::var_os("OUT_DIR").unwrap_or_default());
    // Work on a copy: a build must not write into the checkout.
    let work = out.join("npm");
    fs::create_dir_all(&work)?;
    for name in ENTRY_POINTS.iter().chain(&["package.json", "package-lock.json"]) {
        fs::copy(Path::new(VENDOR).join(name), work.join(name))?;
    }
    let modules = match env::var_os(NODE_MODULES_VAR).filter(|path| !path.is_empty()) {
        Some(path) => verify_modules(path.into(), &work)?,
        None => install(&work)?,
    };
    // Run esbuild's native binary directly, so that an offline build does not need Node.js.
    let platforms = fs::read_dir(modules.join("@esbuild")).into_iter().flatten();
    let esbuild = platforms.flatten().next().ok_or_else(|| {
        let modules = modules.display();
        io::Error::other(format!("{modules} has no esbuild for this platform"))
    })?;
    run(Command::new(esbuild.path().join("bin/esbuild"))
        .args(ENTRY_POINTS)
        .args(["--bundle", "--minify", "--format=esm", "--target=es2022"])
        .arg("--outdir=..")
        .env("NODE_PATH", &modules)
        .current_dir(&work))?;
    fs::remove_dir_all(work)
}

fn install(work: &Path) -> io::Result<PathBuf> {
    let installed = run(Command::new("npm")
        .args(["ci", "--include=dev", "--include=optional"])
        .args(["--ignore-scripts", "--prefer-offline", "--no-audit"])
        .current_dir(work));
    installed.map_err(|error| {
        let cause = match error.kind() {
            io::ErrorKind::NotFound => "npm is missing. Install Node.js 26 or newer".to_owned(),
            _ => format!("{error}. Check the connection to the npm registry"),
        };
        io::Error::other(format!("{cause}, or set {NODE_MODULES_VAR} as docs/start/install.md describes"))
    })?;
    Ok(work.join("node_modules"))
}

/// Rejects a directory that was installed from a different lockfile.
fn verify_modules(modules: PathBuf, work: &Path) -> io::Result<PathBuf> {
    let locked = fs::read_to_string(work.join("package-lock.json"))?;
    let installed = fs::read_to_string(modules.join(".package-lock.json")).unwrap_or_default();
    let hashes = installed.lines().filter(|line| line.contains("integrity"));
    let hashes: Vec<&str> = hashes.filter_map(|line| line.split('"').nth(3)).collect();
    if modules.is_absolute() && !hashes.is_empty() && hashes.iter().all(|hash| locked.contains(hash)) {
        return Ok(modules);
    }
    Err(io::Error::other(format!(
        "{NODE_MODULES_VAR} is {}, but must be the absolute path of the node_modules that `npm ci` creates from this \
         commit's node/web/vendor",
        modules.display()
    )))
}

fn run(command: &mut Command) -> io::Result<()> {
    let output = command.output()?;
    if output.status.success() {
        return Ok(());
    }
    // Cargo shows only one line of an error.
    let stderr = String::from_utf8_lossy(&output.stderr).replace('\n', " ");
    let program = command.get_program().display();
    Err(io::Error::other(format!("{program} failed: {}", stderr.trim())))
}

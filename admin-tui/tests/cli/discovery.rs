//! How commands find nodes: from a login, and from the discovery cache.

use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Stdio;
use std::time::{Duration, SystemTime};

use super::*;

/// Runs the CLI with `dir` as the configuration home and `input` as stdin.
fn run_as_user(dir: &Path, args: &[&str], input: &str) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_strowger"));
    for setting in ["STROWGER_API", "STROWGER_TOKEN_FILE", "STROWGER_CA_FILE"] {
        command.env_remove(setting);
    }
    let command = command.env("XDG_CONFIG_HOME", dir).args(args);
    let command = command.stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut child = command.stderr(Stdio::piped()).spawn().expect("the binary runs");
    let mut stdin = child.stdin.take().expect("piped above");
    stdin.write_all(input.as_bytes()).expect("stdin written");
    drop(stdin);
    child.wait_with_output().expect("the process exits")
}

#[test]
fn commands_need_no_flags_after_login() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let node = MockNode::start(&[("GET /v1/nodes/addresses", 200, "[]"), ("GET /v1/agents", 200, AGENTS)]);
    let refused = run_as_user(dir.path(), &["login", &node.url], "two words");
    assert_eq!(exit_code(&refused), 2, "{}", stderr(&refused));
    let config_dir = dir.path().join("strowger");
    assert!(!config_dir.exists(), "nothing is stored");

    let done = run_as_user(dir.path(), &["login", &node.url], "s3cret\n");
    assert_eq!(exit_code(&done), 0, "{}", stderr(&done));
    assert!(stdout(&done).contains(&node.url), "{}", stdout(&done));
    for name in ["admin.token", "nodes"] {
        let metadata = std::fs::metadata(config_dir.join(name)).expect("stored");
        assert_eq!(metadata.permissions().mode() & 0o777, 0o600, "{name}");
    }
    let list = run_as_user(dir.path(), &["agent", "list"], "");
    assert_eq!(exit_code(&list), 0, "{}", stderr(&list));
    let requests = node.requests();
    let is_agents = |request: &String| request.contains("/v1/agents Bearer s3cret");
    assert!(requests.iter().any(is_agents), "{requests:?}");
}

#[test]
fn cached_node_is_used_when_the_configured_one_is_down() {
    let node = MockNode::start(&[("GET /v1/agents", 200, "[]")]);
    let dir = tempfile::tempdir().expect("a temporary directory");
    let token = dir.path().join("my.token");
    std::fs::write(&token, "s3cret\n").expect("written");
    let dead = dead_url();
    let cached = format!("{dead}\n{}\n", node.url);
    std::fs::write(dir.path().join("my.token.nodes"), cached).expect("written");
    let args = ["--token-file", token.to_str().expect("UTF-8"), "agent", "list"];
    let output = run(&dead, &args);
    assert_eq!(exit_code(&output), 0, "{}", stderr(&output));
    // The configured node is not in the cache, so the cached nodes are not tried.
    assert_eq!(exit_code(&run("http://127.0.0.99:9", &args)), 4);
}

#[test]
fn cached_node_is_kept_while_down() {
    let addresses = r#"["127.0.0.1","127.0.0.2","127.0.0.3"]"#;
    let node = MockNode::start(&[("GET /v1/agents", 200, "[]"), ("GET /v1/nodes/addresses", 200, addresses)]);
    let dir = tempfile::tempdir().expect("a temporary directory");
    let token = dir.path().join("my.token");
    let cache = dir.path().join("my.token.nodes");
    let down = node.url.replace("127.0.0.1", "127.0.0.2");
    let long_ago = SystemTime::now() - Duration::from_secs(3_600);
    for (path, text) in [(&token, "s3cret\n".to_owned()), (&cache, format!("{}\n{down}\n", node.url))] {
        let mut file = std::fs::File::create(path).expect("file created");
        file.write_all(text.as_bytes()).expect("written");
        file.set_modified(long_ago).expect("mtime set");
    }
    let token = token.to_str().expect("UTF-8");
    let output = node.run(&["--token-file", token, "agent", "list"]);
    assert_eq!(exit_code(&output), 0, "{}", stderr(&output));
    let modified = cache.metadata().and_then(|metadata| metadata.modified());
    assert!(modified.expect("an mtime") > long_ago, "discovery refreshed the cache");
    // The third address has never responded, so it is not cached.
    let nodes = std::fs::read_to_string(&cache).expect("readable cache");
    assert_eq!(nodes, format!("{}\n{down}\n", node.url));
}

#[test]
fn early_rejection_of_a_large_upload_is_reported() {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let url = format!("http://{}", listener.local_addr().expect("bound"));
    // Like a real node, reject the token without reading the body.
    std::thread::spawn(move || {
        for mut socket in listener.incoming().flatten() {
            let lines = BufReader::new(&socket).lines();
            let head = lines.map_while(Result::ok);
            head.take_while(|line| !line.is_empty()).for_each(drop);
            let refusal = b"HTTP/1.1 403 Forbidden\r\nContent-Length: 0\r\n\r\n";
            socket.write_all(refusal).expect("response written");
        }
    });
    let dir = tempfile::tempdir().expect("a temporary directory");
    let site = dir.path().join("site.toml");
    let text = "[[queue]]\nname = \"main\"\nmusic = \"hold.wav\"\n";
    std::fs::write(&site, text).expect("file written");
    let music = vec![0; 4_000_000];
    std::fs::write(dir.path().join("hold.wav"), music).expect("file written");
    let site = site.to_str().expect("a UTF-8 path");
    let output = run(&url, &["site", "apply", site]);
    assert_eq!(exit_code(&output), 1, "{}", stderr(&output));
}
